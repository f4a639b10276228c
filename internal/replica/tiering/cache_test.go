package tiering

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestCacheEvictsByClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// f fills a cache with eight chunks of one byte, and lists those that make room.
		f := func(bytes int64, by claim, want ...string) {
			t.Helper()
			m, all := &newReader(nil, nil, 8, nil).cache, map[string]*chunk{}
			add := func(name string, wanted, consumed bool, idle, age time.Duration) {
				c := m.add(partition.Tier{}, int64(m.count))
				c.enter(ready)
				m.charge(c, 1)
				c.wanted, c.consumed, c.usedAt, c.since, all[name] = wanted, consumed, time.Now().Add(-idle), time.Now().Add(-age), c
			}
			add("ahead", false, false, 0, 0)
			add("read", true, true, 2, 0)
			add("earlier", true, true, 3, 0)
			add("leased", true, false, leaseIdle-1, leaseMax-1)
			add("paused", true, false, leaseIdle, 0)
			add("slow", true, false, 0, leaseMax)
			add("stale", false, false, leaseMax+1, 0)
			m.charge(m.add(partition.Tier{}, 9), 1) // a download
			ok := m.makeRoom(bytes, by)
			maps.DeleteFunc(all, func(_ string, c *chunk) bool { return m.find(c.tier, c.first, nil) == c })
			prints(t, want, want != nil, 8-len(want), 8-len(want))(slices.Sorted(maps.Keys(all)), ok, m.count, m.used)
		}
		f(1, readAhead, "earlier")
		f(2, readAhead)
		f(3, requested, "earlier", "read", "stale")
		f(4, requested, "ahead", "earlier", "read", "stale")
		f(5, requested)
		f(4, overdue, "earlier", "paused", "read", "slow")
		f(6, overdue, "ahead", "earlier", "paused", "read", "slow", "stale")
		f(7, overdue)
		c := chunk{since: time.Now()}
		prints(t, requested, overdue)(c.claim(c.since.Add(requestSpan-1)), c.claim(c.since.Add(requestSpan)))
	})
}

func TestCacheKeepsRecentChunksForOtherReaders(t *testing.T) {
	m, tier, half := &newReader(nil, nil, 0, nil).cache, partition.Tier{}, make([]byte, keepBehind/2)
	for offset, usedAt := range []int64{0, 2, 1, 3} {
		c := m.add(tier, int64(offset))
		c.enter(ready)
		<-c.done
		c.data, c.consumed, c.usedAt = half, offset > 0, time.Unix(usedAt, 0)
		m.dropBehind(tier)
		prints(t, min(offset+1, 3))(m.count)
	}
	for _, offset := range []int64{0, 1, 3} {
		m.drop(m.find(tier, offset, nil))
	}
	prints(t, 0, remote.ChunkBytes+1, 5)(len(m.byTier), len(newBuffer(remote.ChunkBytes+1)), cap(newBuffer(5)))
}
