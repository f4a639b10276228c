package replication

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Space connects a host to the accounting of disk space. Its methods are called concurrently.
type Space interface {
	// Critical reports whether a node, this one included, is too short of space to follow. Its replicas
	// then take entries with data only if the majority needs them. It must not block.
	Critical(node int32) bool
	// Spend calls write, which adds some bytes to the raft store, or returns an error that wraps ENOSPC.
	Spend(bytes int64, write func() error) error
	// Owe adds to the bytes of data that are stored and not applied yet. It must not block.
	Owe(bytes int64)
}

// unapplied is a replica's share of Space.Owe.
type unapplied struct {
	mu    sync.Mutex
	bytes int64
	last  uint64 // the newest entry with data
}

func (u *unapplied) size() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.bytes
}

// owe counts entries that are being stored, or with sign -1 those that were applied. Without entries,
// it forgets all.
func (g *Group) owe(entries []*raft.Log, sign int64) {
	if g.host.cfg.Space == nil {
		return
	}
	u := &g.unapplied
	u.mu.Lock()
	defer u.mu.Unlock()
	before := u.bytes
	for _, l := range entries {
		if sign > 0 && l.Type == raft.LogCommand && len(l.Data) > 0 && l.Index > u.last {
			u.bytes, u.last = u.bytes+int64(len(l.Data)), l.Index
		} else if sign < 0 {
			u.bytes = max(u.bytes-int64(len(l.Data)), 0)
		}
	}
	if len(entries) == 0 || sign < 0 && entries[len(entries)-1].Index >= u.last {
		u.bytes, u.last = 0, 0
	}
	g.host.cfg.Space.Owe(u.bytes - before)
}

// A refused entry that is still uncommitted after neededAfter shows that the majority needs this replica.
// That evidence counts for neededFor.
const neededAfter, neededFor = 800 * time.Millisecond, time.Second

// refusal is a follower's memory of the entry that it had no space for.
type refusal struct {
	mu            sync.Mutex
	index         uint64
	since, needed time.Time
}

// blocksCommits notes that the leader offers an uncommitted entry.
func (r *refusal) blocksCommits(index uint64, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if index != r.index {
		r.index, r.since = index, now
	} else if now.Sub(r.since) >= neededAfter {
		r.needed = now
	}
	return now.Sub(r.needed) < neededFor
}

// lacksSpace reports whether to refuse an append. A replica that the majority needs must take it, because
// the entry that frees space can only be committed after it.
func (g *Group) lacksSpace(r *raft.AppendEntriesRequest) bool {
	h := g.host
	if h.cfg.Space == nil || !h.cfg.Space.Critical(h.cfg.NodeID) {
		return false
	}
	last, bytes, committed := g.raft.LastIndex(), int64(0), false
	for _, l := range r.Entries {
		if l.Type == raft.LogCommand && len(l.Data) > 0 && l.Index > last {
			bytes, committed = bytes+int64(len(l.Data)), committed || l.Index <= r.LeaderCommitIndex
		}
	}
	if bytes == 0 {
		return false
	}
	if g.majorityUpWithout(g.replica) && (committed || !g.refusal.blocksCommits(last+1, time.Now())) {
		return true
	}
	return h.wal == nil && h.cfg.Space.Spend(2*bytes, func() error { return nil }) != nil // boltdb keeps no room for votes
}

func (g *Group) majorityUpWithout(replica uint64) bool {
	voters, _ := g.members()
	others := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return id == replica })
	return len(voters) == 0 || g.host.reachable(others, g.replica) > len(voters)/2
}

// releaseRefused releases the entries that only followers without space lack. Raft then sends those
// followers the snapshot, from which they learn what has expired. The leader calls it.
func (g *Group) releaseRefused() {
	h, upTo, refused := g.host, g.end.get().index, false
	if h.cfg.Space == nil {
		return
	}
	for id := range both(g.members()) {
		node, ok := h.cfg.Resolver.NodeOf(id)
		switch f, _ := g.trans.Follower(id); {
		case id == g.replica || f.Match >= upTo || !ok || !h.net.Alive(node):
		case h.cfg.Space.Critical(node) && g.majorityUpWithout(id):
			refused = true
		case !g.isStaging(id):
			return // it would need the snapshot too
		}
	}
	if refused && g.logReaches(upTo) {
		g.care.nudgeGap = minNudge
		g.alter(func() {
			g.snapshots.mu.Lock()
			defer g.snapshots.mu.Unlock()
			_ = g.store.DeleteRange(1, upTo) // the next scan tries again
		})
	}
}

// RetryFollowers has the leaders here try their lagging followers again soon, as when a peer has space again.
func (h *Host) RetryFollowers() { h.failover.rises.Add(1) }
