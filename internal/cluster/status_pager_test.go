package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// A shard that changes its term changes few pages, however many topics it has.
func TestShardSharesPages(t *testing.T) {
	assignments, s := AssignmentMap{}, NodeStatus{Leads: map[string]map[int32]uint64{}}
	for i := range 256 {
		topic := fmt.Sprint("t", i)
		s.Leads[topic] = map[int32]uint64{0: 2}
		assignments.Set(TopicPartition{topic, 0}, Assignment{Shard: 7, Slot: uint32(i)})
	}
	var p pager
	p.update(s, assignments)
	if dirty := len(slices.DeleteFunc(p.dirty[:], func(is bool) bool { return !is })); dirty != 1+256/pageRun {
		t.Errorf("%d pages have changed", dirty)
	}
}

// A reader of the dirty pages has the whole status, also while partitions change their shards.
func TestPagerModel(t *testing.T) {
	for seed := range testseed.Each(t, 10) {
		rnd, p, assignments := rand.New(rand.NewPCG(seed, 0)), new(pager), AssignmentMap{}
		s := NodeStatus{Node: 1, Leads: map[string]map[int32]uint64{}, Moving: map[string][]int32{}}
		view := new(View)
		for step := range 100 {
			topic, leads := fmt.Sprint("t", rnd.IntN(4)), map[int32]uint64{}
			for range rnd.IntN(4) {
				index := rnd.Int32N(3) * pageRun
				leads[index] = rnd.Uint64N(2) + 1
				assignments.Set(TopicPartition{topic, index}, Assignment{Shard: rnd.Int32N(3), Slot: rnd.Uint32N(200)})
			}
			if s.Leads[topic], s.Moving[topic] = leads, slices.Sorted(maps.Keys(leads)); len(leads) == 0 {
				delete(s.Leads, topic)
				delete(s.Moving, topic)
			}
			s.Freed, s.Assignments = []uint64{1 + rnd.Uint64N(300)}[:rnd.IntN(2)], int64(step+1)
			s.Paused = s.Freed
			s.Growth = map[string]map[int32]int64{topic: {0: int64(step + 1)}}
			p.update(s, assignments)

			d := revise(Keys{}, view, func(rel string, _ item, err error) { t.Fatal(rel, err) })
			for i, dirty := range p.dirty {
				value, _ := p.encode(1, int32(i))
				if rel := fmt.Sprint("status-pages/1/", i); dirty && value == nil {
					d.delete(rel)
				} else if dirty {
					d.put(rel, item{value: value})
				}
			}
			clear(p.dirty[:])
			d.joinPages()
			view = d.next
			got, _ := Encode(view.Status[1])
			if want, _ := Encode(s); !reflect.DeepEqual(got, want) {
				t.Fatalf("RAFTSMAN_SEED=%d, step %d: got %s, want %s", seed, step, got, want)
			}
		}
	}
}
