package partition

import (
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/pkg/replication"
)

// TestGather checks when batches are proposed that arrive while entries are in flight.
func TestGather(t *testing.T) {
	for _, c := range []struct {
		name    string
		flying  []int // batches of each entry in flight
		size    int
		goesAt  int // queued batches that trigger an entry; 0 if 100 do not
		landing int // entries that must commit before those 100 are proposed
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
			p, q := queueOnly()
			come := func(n, size int) {
				for range n {
					q.pushLocked(p, pending{Write: Write{Batch: make([]byte, size)}})
				}
			}
			for _, n := range c.flying {
				come(n, 1)
				takeBatches(q)
			}
			went := 0
			for i := 0; i < 100 && went == 0; i++ {
				come(1, c.size)
				went = len(takeBatches(q))
			}
			if went != c.goesAt {
				t.Fatalf("%d batches went, want %d", went, c.goesAt)
			}
			for range c.landing {
				q.entryDone()
			}
			if c.landing > 0 && (len(q.ready) == 0 || len(takeBatches(q)) != 100) {
				t.Error("what has gathered does not go when an entry has landed")
			}
		})
	}
}

func TestLinger(t *testing.T) {
	f := func(partitions, waiting int, took, want time.Duration) {
		t.Helper()
		p, q := queueOnly()
		for range partitions {
			q.pushLocked(new(Partition), pending{Write: Write{Batch: make([]byte, 100)}})
		}
		q.take()
		for range waiting {
			q.pushLocked(p, pending{Write: Write{Batch: make([]byte, 100)}})
		}
		if got := q.linger(took); got != want {
			t.Errorf("it lingers for %v", got)
		}
		if want > 0 && q.take() != nil {
			t.Error("small batches do not wait for the entry to land")
		}
		if q.pushLocked(p, pending{Write: Write{Batch: make([]byte, worthBytes)}}); q.take() == nil {
			t.Error("a large batch waits")
		}
	}
	f(manyPartitions, 20, 2*time.Millisecond, time.Millisecond)
	f(manyPartitions, 20, time.Second, maxLinger)
	f(manyPartitions, 0, time.Second, 0)
	f(manyPartitions-1, 20, time.Second, 0)
}

// queueOnly is a partition whose group has no raft.
func queueOnly() (*Partition, *Queue) {
	p := machine(nil, nil)
	p.appender.proposedSize.Store(defaultSegment)
	return p, p.group.queue
}

func takeBatches(q *Queue) (all []pending) {
	for _, it := range q.take() {
		all = append(all, it.batches...)
	}
	return all
}

// TestPartitionsTakeTurns: one entry carries all quiet partitions, and a busy one does not keep them waiting.
func TestPartitionsTakeTurns(t *testing.T) {
	busy, q := queueOnly()
	for range 3 * maxEntryBytes / worthBytes {
		q.pushLocked(busy, pending{Write: Write{Batch: make([]byte, worthBytes)}})
	}
	const quiet = 5000
	for slot := range uint32(quiet) {
		q.pushLocked(&Partition{slot: 1<<30 + slot}, pending{Write: Write{Batch: make([]byte, 100), Number: 1}})
	}
	served, entries := 0, 0
	for ; served < quiet; entries++ {
		items := q.take()
		q.entryDone()
		for i, it := range items {
			if it.p != busy {
				served++
				items[i].command = command{kind: kindTransactions, steps: []step{it.batches[0].step()}}.encode()
			} else {
				items[i].command = command{kind: kindBatches}.encode()
			}
		}
		if size := len(q.gather(items)) + len(encodeItems(0, items)); size > 1<<20-9<<10 {
			t.Fatalf("an entry of %d bytes", size)
		}
	}
	if entries > 2 || len(busy.appender.queue) == 0 {
		t.Errorf("the quiet partitions took %d entries, and the busy one has %d batches left", entries, len(busy.appender.queue))
	}
}

// An entry that referred to a small batch would keep the whole request's buffer in memory.
func TestEntryCopiesSmallBatch(t *testing.T) {
	p, q := queueOnly()
	q.combines = true
	batch := []byte("batch")
	q.pushLocked(p, pending{Write: Write{Batch: batch}})
	data := q.gather(q.take())
	clear(batch)
	if copies := p.Copies(len(batch)); !copies || string(data) != "batch" {
		t.Errorf("Copies is %t, and the entry has %q", copies, data)
	}
}

func TestQueueIsBounded(t *testing.T) {
	e := expect{t}
	p, q := queueOnly()
	q.accept(true)
	enqueue := func(w Write) error { return p.appender.enqueue(pending{Write: w, done: func(AppendResult) {}}) }
	marker := Write{Marker: new(Marker), More: true}
	for queued, want := range map[[2]int]error{{maxQueued, maxQueuedInAll}: nil, {maxQueued + 1, 0}: ErrBusy, {0, maxQueuedInAll + 1}: ErrBusy} {
		p.appender.queued, q.queued = queued[0], queued[1]
		e.prints(want, want == nil)(enqueue(marker), drain(q.ready)) // a full entry waits for no Flush
	}
	p.appender.queued, q.queued = 0, 0
	e.prints(nil, false)(enqueue(marker), drain(q.ready))
	e.prints(true, true)(p.Append(marker, func(AppendResult) {}) == nil, drain(q.ready)) // nor does a Solo's
	q.accept(false)
	q.accept(true)
	p.cfg.Space = func(*replication.Group) Space { return Space{NoMajority: true} }
	e.is(enqueue(Write{Batch: batchOf(t, 1)}), ErrStorage)
	e.prints(nil, 1)(enqueue(marker), len(takeBatches(q)))
}

func TestWritesThatShareAnItem(t *testing.T) {
	f := func(segmentBytes int64, want string, writes ...[]pending) {
		t.Helper()
		p, q := queueOnly()
		p.appender.proposedSize.Store(segmentBytes)
		for _, it := range slices.Concat(writes...) {
			q.pushLocked(p, it)
		}
		var got []int
		for ; q.batches > 0; q.entryDone() {
			got = append(got, len(takeBatches(q)))
		}
		expect{t}.prints(want)(got)
	}
	plain, marker, own := []pending{{}}, []pending{{Write: Write{Marker: new(Marker)}}}, []pending{{command: []byte{1}}}
	half := make([]byte, maxEntryBytes/2)
	acks := []pending{{command: half, shares: true}}
	f(smallSegment, "[300]", slices.Repeat(plain, 300))
	f(smallSegment-1, "[256 44]", slices.Repeat(plain, 300))
	f(smallSegment, "[256 45]", marker, slices.Repeat(plain, 300))
	f(smallSegment, "[256 1]", slices.Repeat(plain, maxSteps), marker)
	f(smallSegment, "[1 2 1]", plain, []pending{{resumed: true}, {resumed: true}}, plain)
	f(smallSegment, "[1 1 1 1 1]", plain, own, own, acks, own)
	f(smallSegment, "[2 1]", acks, acks, acks)
	f(smallSegment, "[2 1]", slices.Repeat([]pending{{Write: Write{Batch: half}}}, 3))

	p, q := queueOnly()
	for _, it := range slices.Concat(plain, marker) {
		q.pushLocked(p, it)
	}
	expect{t}.prints(2, 0, 2)(p.appender.nextItemLocked(maxEntryBytes)) // the steps need room too
	for _, it := range []pending{acks[0], {Write: Write{Batch: half}}} {
		p, q := queueOnly()
		q.pushLocked(p, it)
		q.pushLocked(new(Partition), it)
		expect{t}.prints(1)(len(q.take()))
	}
}

func TestBatchKindFollowsFeatureLevel(t *testing.T) {
	p := checker(time.Now())
	kindOf := func(b []byte) kind { return kind(p.appender.commandFor([]pending{{Write: Write{Batch: b}}})[1]) }
	expect{t}.prints(kindBatches, kindOrderedBatches)(kindOf(batchOf(t, 1)), kindOf(fromProducer(t, 0, 0)))
	p.cfg.Level = nil
	expect{t}.prints(kindBatches)(kindOf(fromProducer(t, 0, 0)))
}
