package wal

import (
	"slices"
	"testing"
	"time"
)

func TestBatchLimitFollowsTheDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		fsync       time.Duration
		rate        int64 // bytes per second
		least, most int64
	}{
		{"fast", 200 * time.Microsecond, 1 << 30, maxBatch, maxBatch},
		{"at a cap", 200 * time.Microsecond, 12 << 20, 1 << 20, 2 << 20},
		{"slow fsyncs", time.Second, 1 << 30, firstBatch, maxBatch},
	} {
		limit := batchLimit{bytes: firstBatch}
		for range 100 {
			bytes := limit.next()
			limit.wrote(bytes, 8, c.fsync+time.Duration(bytes)*time.Second/time.Duration(c.rate))
		}
		if limit.bytes < c.least || limit.bytes > c.most {
			t.Errorf("%s: batches of %d bytes, want %d to %d", c.name, limit.bytes, c.least, c.most)
		}
	}
}

// Votes and small requests go ahead of other groups' entries, never of their own group's.
func TestChooseKeepsEachGroupInOrder(t *testing.T) {
	busy, voter, light := new(Group), new(Group), new(Group)
	all := []*request{
		{group: busy, op: opAppend, size: minBatch},
		{group: busy, op: opAppend, size: minBatch},
		{group: busy, op: opAppend, size: 100},
		{group: voter, op: opAppend, size: 64 << 10},
		{group: voter, op: opValue, size: 50},
		{group: light, op: opAppend, size: 100},
	}
	c := new(committer)
	for _, want := range [][]int{{3, 4, 5}, {0, 3, 4, 5}} { // large requests get every other turn
		c.choose(all, minBatch)
		var chosen []int
		for i, r := range all {
			if r.chosen {
				r.chosen, chosen = false, append(chosen, i)
			}
		}
		if !slices.Equal(chosen, want) {
			t.Errorf("chose %v, want %v", chosen, want)
		}
	}
}
