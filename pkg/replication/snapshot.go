package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

var keySnapshotIndex = []byte("SnapshotIndex")

// recordedSnapshots also notes the index of the newest snapshot in the group's
// log, so that a manifest that was lost is noticed at the next start. It takes
// no snapshot older than the newest one, and no leader's manifest whose files
// are not staged.
type recordedSnapshots struct {
	raft.SnapshotStore
	stable raft.StableStore
	log    raft.LogStore
	end    *snapshotEnd // of the newest one
	group  *Group       // nil for a closed replica: no leader sends it anything

	mu sync.Mutex // one snapshot becomes durable at a time
}

func (h *Host) recordedSnapshots(replica uint64, st store, end *snapshotEnd, g *Group) *recordedSnapshots {
	return &recordedSnapshots{SnapshotStore: h.manifests.Group(replica), stable: st, log: st, end: end, group: g}
}

func (s *recordedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if s.group != nil {
		if err := s.group.stable.flush(); err != nil {
			return nil, err
		}
	}
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &recordedSink{SnapshotSink: sink, snapshots: s, index: index, term: term, began: time.Now()}, nil
}

type recordedSink struct {
	raft.SnapshotSink
	snapshots *recordedSnapshots
	index     uint64
	term      uint64
	began     time.Time
	own       bool         // it describes this replica's live state
	manifest  bytes.Buffer // of a leader
	done      bool
}

func (s *recordedSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if !s.own {
		s.manifest.Write(p[:n])
	}
	return n, err
}

func (s *recordedSink) Close() error {
	if s.done {
		return nil
	}
	s.done = true
	s.snapshots.mu.Lock()
	defer s.snapshots.mu.Unlock()
	if err := s.check(); err != nil {
		return errors.Join(err, s.SnapshotSink.Cancel())
	}
	if err := s.SnapshotSink.Close(); err != nil {
		if !s.own { // raft gives it up, and the leader stages it again
			s.snapshots.group.receiving.installed()
		}
		return err
	}
	s.snapshots.end.set(s.index, s.term)
	if s.own {
		return s.snapshots.stable.SetUint64(keySnapshotIndex, s.index)
	}
	err := dropForeign(s.snapshots.log, s.snapshots.end.get())
	if err == nil {
		err = s.snapshots.stable.SetUint64(keySnapshotIndex, s.index)
	}
	if err != nil {
		s.snapshots.group.halt(err)
	}
	return err
}

// check refuses what would leave the replica without the files of its newest
// manifest. A snapshot of its own may be overtaken by one of the leader's while
// its segments are being synced; those it names may be gone then.
func (s *recordedSink) check() error {
	list, err := s.snapshots.List()
	if err != nil {
		return err
	}
	if len(list) > 0 && list[0].Index > s.index {
		return fmt.Errorf("snapshot at index %d: one at %d is there already", s.index, list[0].Index)
	}
	if s.own {
		return nil
	}
	return s.snapshots.group.beginInstall(s.manifest.Bytes())
}

func (s *recordedSink) Cancel() error {
	s.done = true
	return s.SnapshotSink.Cancel()
}

const (
	snapshotCheck = 500 * time.Millisecond
	// snapshotsAtOnce share the syncs of their segments, one fsync of the log of
	// manifests and one of the write-ahead log; each is a waiting goroutine.
	snapshotsAtOnce = 256
	// stagingFactor times SnapshotBytes may gather in the log of a group that
	// is sending segments to a follower, before it takes a snapshot regardless.
	stagingFactor = 4
)

// snapshotLoop takes snapshots of groups whose live log has grown, the largest
// first, and all that are due together: what they cost in syncs does not grow
// with their number.
func (h *Host) snapshotLoop(ctx context.Context) {
	tick := time.NewTicker(snapshotCheck)
	defer tick.Stop()
	var rest rest
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if h.wal != nil && !h.tight.Load() && rest.holds(h.wal.Written(), time.Now()) {
				continue
			}
		case <-h.pressure:
		}
		h.replaceCorruptManifests()
		urgent := h.round.urgent.Load()
		due := h.dueSnapshots()
		rest.note(len(due))
		began := time.Now()
		h.round.began.Store(&began)
		takeSnapshots(ctx, due)
		h.round.began.Store(nil)
		if time.Since(began) > snapshotCheck {
			// The log needs a moment to free its files. Until then, the same groups would seem due again.
			tick.Reset(snapshotCheck)
			select {
			case <-h.pressure:
			default:
			}
		}
		if h.round.urgent.Add(-urgent) > 0 {
			h.hastenSnapshots()
		}
	}
}

// replaceCorruptManifests asks for new snapshots. They are made from the state in memory, which is intact.
func (h *Host) replaceCorruptManifests() {
	for _, replica := range h.manifests.Corrupt() {
		if g, open := h.Group(replica); open {
			g.WantSnapshot()
		}
	}
}

func takeSnapshots(ctx context.Context, due []*Group) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, snapshotsAtOnce)
	for _, g := range due {
		if ctx.Err() != nil {
			break
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			jobs.Snapshot.Begin(g.host.cfg.Board, g)
			err := g.snapshotInBackground()
			jobs.Snapshot.Note(g.host.cfg.Board, g, err)
			if err != nil && ctx.Err() == nil && !noSpace(err) { // who found none says so
				g.log.Warn("snapshot failed, the log can't be released; retrying", "err", err)
			}
		})
	}
	wg.Wait()
}

// noSpace says whether a snapshot failed for want of space. Raft hands on the text of an
// error, not the error.
func noSpace(err error) bool { return strings.Contains(err.Error(), syscall.ENOSPC.Error()) }

// rest keeps snapshotLoop from looking at all groups while their logs do not grow.
type rest struct {
	written uint64 // by the log, at the last look
	looked  time.Time
	none    bool // was due then
}

// longestRest is when groups are looked at although nothing was written: a
// group's limit falls when it has sent its segments to a follower.
const longestRest = 10 * time.Second

// holds says whether another look can wait. If not, it is made now.
func (r *rest) holds(written uint64, now time.Time) bool {
	if r.none && written == r.written && now.Sub(r.looked) < longestRest {
		return true
	}
	r.written, r.looked = written, now
	return false
}

// note says how many snapshots the look found due.
func (r *rest) note(due int) { r.none = due == 0 }

// hastenSnapshots is called by the log. It never blocks.
func (h *Host) hastenSnapshots() {
	select {
	case h.pressure <- struct{}{}:
	default:
	}
}

func (h *Host) dueSnapshots() []*Group {
	type item struct {
		g     *Group
		bytes int64
	}
	var due []item
	pause := wantedEvery
	if h.tight.Load() {
		pause = wantedEveryTight
	}
	groups := h.Groups()
	base, pinning := h.snapshotLimit(len(groups), weightOf(groups))
	reserve := int64(0)
	if base == h.cfg.SnapshotBytes { // the log has room
		reserve = h.windowReserve()
	}
	for _, g := range groups {
		if g.raft == nil || g.Stopped() != nil {
			continue
		}
		limit := base
		if g.cfg.Weight != nil && base == h.cfg.SnapshotBytes {
			limit *= int64(max(g.cfg.Weight(), 1))
		}
		if g.sending(time.Now()) {
			limit *= stagingFactor
		}
		var bytes int64 // raft itself limits the other stores, by their number of entries
		if s, ok := g.store.(sized); ok {
			_, bytes = s.Size()
			limit += reserve
		} else if h.cfg.Space != nil {
			bytes, limit = g.credits.written.Load()-g.snapshotAt.Load(), min(limit, 2*h.logShare())
		}
		inTheWay := bytes > limit || g.replica == pinning || pinning != 0 && g.outlived(h.walLimit()/4) > 0
		if inTheWay && g.snapshotFrees() || g.wanted.due(time.Now(), pause) {
			due = append(due, item{g, bytes})
		}
	}
	sort.Slice(due, func(i, j int) bool { return due[i].bytes > due[j].bytes })
	sorted := make([]*Group, len(due))
	for i, d := range due {
		sorted[i] = d.g
	}
	return sorted
}

// snapshotFrees reports whether a snapshot would release an entry now. It keeps the trailing entries, and
// those that are not applied yet.
func (g *Group) snapshotFrees() bool {
	s, ok := g.store.(sized)
	if !ok {
		return true
	}
	first, err := g.store.FirstIndex()
	entries, _ := s.Size()
	return err != nil || first <= g.applied.Load() && entries > g.trailing(s)
}

// leastSnapshot is the live log in bytes below which a snapshot frees too
// little to be worth its fsyncs.
const leastSnapshot = 64 << 10

// snapshotLimit is the size of a group's live log above which it is due. When what
// is used of the whole log is past crowdedFrom each group has a share only, and the one
// that pins the oldest file is due whatever its size.
func (h *Host) snapshotLimit(groups, weight int) (limit int64, pinning uint64) {
	limit = h.cfg.SnapshotBytes
	if h.wal == nil {
		return limit, 0
	}
	h.wal.Resize()
	sizeLimit := h.walLimit()
	if h.tight.Load() {
		return 2 * leastSnapshot, 0 // above what a snapshot leaves
	}
	stats := h.wal.Stats()
	if stats.UsedBytes < crowdedFrom(sizeLimit, weight) { // spares stay, however many snapshots there are
		return limit, 0
	}
	share := sizeLimit / 4 / int64(max(groups, 1)) // twice what a snapshot leaves
	return min(limit, max(share, leastSnapshot)), stats.PinnedBy
}

// heavyWeight is the total GroupConfig.Weight from which snapshots are put off: they cost a write
// for each state machine, however little that has gathered.
const heavyWeight = 512

// crowdedFrom is the size of the log from which snapshots must make room in it. The rest is for
// what is appended while they are taken.
func crowdedFrom(sizeLimit int64, weight int) int64 {
	if weight >= heavyWeight {
		return sizeLimit / 8 * 5
	}
	return sizeLimit / 2
}

// weightOf adds up the weights of the groups that have one.
func weightOf(groups []*Group) (weight int) {
	for _, g := range groups {
		if g.cfg.Weight != nil {
			weight += g.cfg.Weight()
		}
	}
	return weight
}

// Snapshot takes a snapshot now, and releases the log behind it but for what
// followers may still need. That there is nothing new is no error.
func (g *Group) Snapshot() error {
	g.awaited.Add(1)
	defer g.awaited.Add(-1)
	return g.snapshot()
}

func (g *Group) snapshot() error {
	g.trans.Hurry() // a resting follower may lack more than the trailing entries
	if s, ok := g.store.(sized); ok {
		if err := g.keep(g.trailing(s)); err != nil {
			return err
		}
	} else if g.host.cfg.Space != nil {
		g.snapshotAt.Store(g.credits.written.Load())
		if err := g.keep(g.boltTrailing()); err != nil {
			return err
		}
	}
	err := g.raft.Snapshot().Error()
	g.wanted.taken(err != nil)
	if err != nil && noSpace(err) && g.wanted.pending() {
		g.host.ReleaseReserve() // this snapshot would free files
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
		return nil
	}
	return err
}

// keep sets how many entries are kept behind a snapshot.
func (g *Group) keep(trailing uint64) error {
	return g.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing })
}

// reload changes raft's configuration.
func (g *Group) reload(change func(*raft.ReloadableConfig)) error {
	g.reloading.Lock()
	defer g.reloading.Unlock()
	c := g.raft.ReloadableConfig()
	change(&c)
	return g.raft.ReloadConfig(c)
}

// trailing is the number of entries whose bytes fit into TrailingBytes, or into the group's share of the
// log if that is less, and into windowReserve, without those that are outlived.
func (g *Group) trailing(s sized) uint64 {
	if g.host.tight.Load() {
		if last, err := g.store.LastIndex(); err == nil && s.BytesFrom(last) > leastSnapshot {
			return 0 // one large entry of each group can pin all files
		}
		return g.newestWithin(s, leastSnapshot)
	}
	n := g.newestWithin(s, min(g.host.cfg.TrailingBytes, g.host.logShare())+g.host.windowReserve())
	if old := g.outlived(g.host.walLimit() / 8); old > 0 {
		n = min(n, max(g.raft.LastIndex()-old, 1))
	}
	return n
}

// slowPath is the round trip, plus commitWrites small writes, from which a Window can exceed TrailingBytes.
const slowPath = 20 * time.Millisecond

// windowReserve is how much more of its log a replica keeps where windows open wide. A follower that is a moment
// late should need no segments, neither from its leader nor from the next one. Entries that are outlived do
// not stay, so all groups together keep no more than one does.
func (h *Host) windowReserve() int64 {
	if h.cfg.TrailingBytes < defaultTrailingBytes { // the owner wants a short log
		return 0
	}
	if h.net.LongestRoundTrip()+commitWrites*h.smallWriteTime() < slowPath {
		return 0
	}
	return h.walLimit() / 8
}

// logShare is each group's part of an eighth of the log's limit.
func (h *Host) logShare() int64 {
	limit := h.walLimit()
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(limit/8/int64(max(len(h.groups), 1)), leastSnapshot)
}

// boltEntries is the most that a boltdb file keeps behind a snapshot.
const boltEntries = 1024

// boltTrailing is trailing for boltdb. Its files never shrink, so retention could not free a volume that they have filled.
func (g *Group) boltTrailing() (n uint64) {
	last, left := g.raft.LastIndex(), min(g.host.cfg.TrailingBytes, g.host.logShare())
	for ; n < boltEntries && left > 0; n++ {
		var l raft.Log
		if g.store.GetLog(last-n, &l) != nil {
			return boltEntries // all of the log fits
		}
		left -= int64(len(l.Data))
	}
	return n
}

// newestWithin is how many of the newest entries fit into so many bytes, at least 1.
func (g *Group) newestWithin(s sized, bytes int64) uint64 {
	first, err := g.store.FirstIndex()
	if err != nil || first == 0 {
		return 1
	}
	last, err := g.store.LastIndex()
	if err != nil {
		return 1
	}
	n := sort.Search(int(last-first+1), func(i int) bool {
		return s.BytesFrom(first+uint64(i)) <= bytes
	})
	return max(1, last-first+1-uint64(n))
}
