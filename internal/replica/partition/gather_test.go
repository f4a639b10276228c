package partition

import "testing"

// TestGather has batches come while entries are in flight, and sees when they may go.
func TestGather(t *testing.T) {
	for _, c := range []struct {
		name    string
		flying  []int // batches of each entry in flight
		size    int
		goesAt  int // batches that wait; 0: none of 100
		landing int // entries that land, after which the 100 go
	}{
		{name: "nothing in flight", size: 100, goesAt: 1},
		{name: "few producers", flying: []int{manyBatches - 1}, size: 100, goesAt: 1},
		{name: "many producers", flying: []int{20}, size: 100, goesAt: 20},
		{name: "many producers, worth an entry", flying: []int{20}, size: worthBytes / 4, goesAt: 4},
		{name: "fewer producers than before", flying: []int{200}, size: 100, landing: 1},
		{name: "two in flight", flying: []int{1, 1}, size: 100, landing: 1},
		{name: "two in flight, worth an entry", flying: []int{1, 1}, size: worthBytes / 4, goesAt: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &Partition{ready: make(chan struct{}, 1)}
			come := func(n, size int) {
				for range n {
					p.queue, p.queued = append(p.queue, pending{batch: make([]byte, size)}), p.queued+size
				}
			}
			for _, n := range c.flying {
				come(n, 1)
				p.take(defaultSegment)
			}
			went := 0
			for i := 0; i < 100 && went == 0; i++ {
				come(1, c.size)
				went = len(p.take(defaultSegment))
			}
			if went != c.goesAt {
				t.Fatalf("%d batches went, want %d", went, c.goesAt)
			}
			for range c.landing {
				p.landed()
			}
			if c.landing > 0 && (len(p.ready) == 0 || len(p.take(defaultSegment)) != 100) {
				t.Error("what has gathered does not go when an entry has landed")
			}
		})
	}
}
