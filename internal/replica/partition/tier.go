package partition

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// RemoteStorage is the node's access to tiered storage. Only the methods with a context may block.
type RemoteStorage interface {
	// StoreID returns the id that the store had when it last responded, or "".
	StoreID() string
	// Schedule has a leader's due uploads, evictions and deletions carried out.
	Schedule(Tier)
	// Fetch reads below the local start. If the result is Pending, a call of Tier.Downloaded follows.
	Fetch(Tier, Fetch) (Fetched, error)
	// FindTimestamp returns the first record below the local start whose timestamp is at least ts,
	// or offset -1.
	FindTimestamp(ctx context.Context, t Tier, ts int64) (offset, timestamp int64, err error)
	// MaxTimestamp returns the greatest timestamp below the local start, or floor if that is greater.
	MaxTimestamp(ctx context.Context, t Tier, floor int64) (int64, error)
}

// Tier is a partition as package tiering sees it. It is comparable. It closes when the log is rewound,
// so that no cached chunk and no job outlives its records.
type Tier struct {
	p    *Partition
	life int64
}

// Tier returns the partition's side of tiered storage.
func (p *Partition) Tier() Tier { return Tier{p, p.life.Load()} }

// Identity returns the partition's names.
func (t Tier) Identity() Identity { return t.p.Identity() }

// State returns the applied state.
func (t Tier) State() remote.State {
	t.p.mu.Lock()
	defer t.p.mu.Unlock()
	return t.p.tiers
}

// History returns the applied state with its leader epochs.
func (t Tier) History() remote.History {
	t.p.mu.Lock()
	defer t.p.mu.Unlock()
	return t.p.history.with(t.p.tiers)
}

func (e epochs) with(s remote.State) remote.History {
	h := remote.History{State: s, Epochs: make([]remote.Epoch, len(e))}
	for i, start := range e {
		h.Epochs[i] = remote.Epoch(start)
	}
	return h
}

// Writer returns this replica's random id as a remote.Writer.
func (t Tier) Writer() uint32 {
	t.p.tierWriter.CompareAndSwap(0, max(rand.Uint32(), 1))
	return t.p.tierWriter.Load()
}

// HasEvidenceLevel reports whether all nodes know featurelevel.Evidence.
func (t Tier) HasEvidenceLevel() bool { return t.p.cfg.level() >= featurelevel.Evidence }

// Leading reports whether this replica serves as the leader.
func (t Tier) Leading() bool {
	_, leading := t.p.Offsets()
	return leading && t == t.p.Tier()
}

// Closed reports whether this copy of the partition has stopped serving for good.
func (t Tier) Closed() bool { return t.p.Closed() || t != t.p.Tier() }

// Downloaded wakes the readers that wait for the store.
func (t Tier) Downloaded() {
	t.p.mu.Lock()
	defer t.p.mu.Unlock()
	t.p.offsets.Downloads++
	t.p.wakeLocked()
}

// Commit replicates a change. After any error but remote.ErrOutdated, its outcome is unknown.
func (t Tier) Commit(c remote.Change) error {
	if t != t.p.Tier() {
		return remote.ErrOutdated
	}
	return t.p.commitCommand(t.command(c), nil)
}

func (t Tier) command(c remote.Change) []byte {
	payload, _ := json.Marshal(c) // it has only numbers and strings
	return append(t.p.command(kindRemote), payload...)
}

func (p *Partition) applyRemote(e entry) (*outcome, error) {
	var c remote.Change
	if err := json.Unmarshal(e.payload, &c); err != nil {
		return nil, fmt.Errorf("change of tiered storage: %w", err)
	}
	next, err := p.state.tiers.Apply(c, e.time)
	if err != nil || next.End() > p.next || c.Begin != nil && c.Begin.Compactions != p.state.compactions.seq {
		return &outcome{err: remote.ErrOutdated}, nil
	}
	p.countRemoved(next.Start, e)
	p.setTiers(next)
	p.state.transactions.Trim(next.Local)
	if g := p.group.opened(); g != nil && c.Evict != nil && c.Evict.Urgent {
		g.WantSnapshotNow()
	}
	return &outcome{}, nil
}

// setTiers moves the log start and the local start. Readers learn of it before the segments go, so
// that one who misses a record in the log knows where it is. It leaves the aborted transactions to the
// caller: the next abort marker links to them, so all releases must trim them at the same entries.
func (p *Partition) setTiers(s remote.State) {
	p.mu.Lock()
	p.state.tiers, p.tiers = s, s
	p.mu.Unlock()
	p.log.SetStart(s.Local)
	p.state.shares.Trim(s.Start)
	p.state.epochs = p.state.epochs.trim(s.Start)
	p.freeSoon(p.log)
}

// TierStatus describes where a partition's records are.
type TierStatus struct {
	// Tiered is false if the topic is not tiered and the store holds nothing of the partition.
	Tiered                  bool
	LocalStart, RemoteEnd   int64 // RemoteEnd is the log start if nothing is remote
	LocalBytes, RemoteBytes int64
	// LagBytes is the size of the sealed segments that are due for upload.
	LagBytes int64
	// Lag is the time since the oldest of them was last written, less remote.copy.lag.ms. It depends on
	// neither the records' timestamps nor on how long this replica has led.
	Lag time.Duration
}

// Tiered reports whether the topic is tiered, or the store may hold something of the partition.
func (t Tier) Tiered() bool { return t.p.currentSettings().Remote.Enable || t.State().Store != "" }

// Status works on any replica, and waits neither for the store nor for an apply.
func (t Tier) Status() TierStatus {
	t.p.mu.Lock()
	log, tiers := t.p.log, t.p.tiers
	t.p.mu.Unlock()
	s := t.p.currentSettings()
	status := TierStatus{Tiered: t.Tiered(), LocalStart: tiers.Local, RemoteEnd: tiers.End(), RemoteBytes: tiers.Bytes()}
	if log == nil {
		return status
	}
	if status.LocalBytes = log.Size(); status.Tiered {
		due := t.layout(log, log.State(), tiers).backlog()
		for _, seg := range due {
			status.LagBytes += seg.Bytes
		}
		if len(due) > 0 {
			if at, ok := log.WrittenAt(due[0].Base); ok {
				status.Lag = max(max(time.Since(at), 0)-max(s.Remote.LagTime, 0), 0)
			}
		}
	}
	return status
}

// Retain applies retention to the segments of the run with the log start, of which the state has only a summary.
func (t Tier) Retain(run remote.Run, segments []remote.Segment) error {
	t.p.applyMu.Lock()
	log, err := t.p.storedLocked()
	tiers := t.p.state.tiers
	if err != nil || t.p.state.foreign() || tiers.Local == tiers.Start || !slices.Contains(tiers.Runs, run) || tiers.EndBefore(run) > tiers.Start {
		t.p.applyMu.Unlock()
		return err
	}
	st := log.State()
	t.p.applyMu.Unlock()
	l := t.layout(log, st, tiers)
	if start := min(retain(l.bothTiers(segments), l.settings, t.p.cfg.reached(), true), run.Next); start > tiers.Start {
		return t.p.commit(nil, kindLogStart, start)
	}
	return nil
}

// An Upload is a verified local segment, which stays readable until Close.
type Upload struct {
	remote.Content
	io.Closer
	Begin   remote.Begin // without the ids
	Extent  remote.Extent
	Aborted []record.Aborted
}

// NextUpload returns the oldest segment that is due for upload, or nil. It calls admit before it
// reads one, and reports a corrupt one for repair.
func (t Tier) NextUpload(ctx context.Context, admit func() error) (*Upload, error) {
	return t.prepare(ctx, admit, func(l tierLayout, limit int64, _ *remote.Begin) (seglog.SegmentInfo, bool) {
		return l.nextUpload(limit)
	})
}

// UploadAgain is NextUpload for an uploaded offset and the rest of its segment. It returns nil unless
// these records are local.
func (t Tier) UploadAgain(ctx context.Context, offset int64, admit func() error) (*Upload, error) {
	return t.prepare(ctx, admit, func(l tierLayout, _ int64, b *remote.Begin) (seglog.SegmentInfo, bool) {
		b.Base, b.Again = offset, true
		return l.segmentWith(offset, l.tiers.End())
	})
}

// segmentWith returns the local segment that has an offset, and whether it ends below limit.
func (l tierLayout) segmentWith(offset, limit int64) (seglog.SegmentInfo, bool) {
	i := slices.IndexFunc(l.log.Segments, func(s seglog.SegmentInfo) bool { return s.LastOffset >= offset })
	if i < 0 || offset < l.log.Start {
		return seglog.SegmentInfo{}, false
	}
	return l.log.Segments[i], l.log.Segments[i].LastOffset < limit
}

func (t Tier) prepare(ctx context.Context, admit func() error, choose func(l tierLayout, limit int64, b *remote.Begin) (seglog.SegmentInfo, bool)) (*Upload, error) {
	p := t.p
	p.applyMu.Lock()
	log, err := p.storedLocked()
	if err != nil {
		p.applyMu.Unlock()
		return nil, err
	}
	pin, tiers, active := log.Pin(), p.state.tiers, p.state.active
	limit, aborts := p.state.uploadLimit(pin.State()), p.state.transactions.Aborted()
	u := &Upload{Closer: pin, Begin: remote.Begin{Name: remote.Name{Base: tiers.End()}, Compactions: p.state.compactions.seq}}
	p.applyMu.Unlock()

	l := t.layout(log, pin.State(), tiers)
	l.active = active
	seg, due := choose(l, limit, &u.Begin)
	if !due {
		return nil, pin.Close()
	}
	u.Begin.Epoch = p.currentSettings().Remote.Epoch
	file, err := pin.Only(seg.Base)
	if err == nil {
		err = admit()
	}
	if err == nil {
		u.Aborted, err = p.abortReader.between(log, aborts, max(u.Begin.Base, pin.State().Start), seg.LastOffset+1)
	}
	if err == nil {
		u.Content, err = remote.Scan(p.cfg.Segments.Writer.Scheduler().FollowReader(ctx, file), seg.CRC, u.Begin.Base)
	}
	if err != nil {
		return nil, errors.Join(t.explain(pin, seg, err), pin.Close())
	}
	u.Extent = remote.Extent{Next: seg.LastOffset + 1, Bytes: u.Data.Size(), MaxTimestamp: seg.MaxTimestamp}
	return u, nil
}

// explain finds out why a segment could not be prepared, and has it repaired if it is corrupt.
func (t Tier) explain(pin *seglog.Pin, seg seglog.SegmentInfo, err error) error {
	if errors.Is(err, seglog.ErrOutOfRange) {
		return remote.ErrOutdated // the log start rose meanwhile
	}
	if errors.Is(err, remote.ErrCorrupt) || errors.As(err, new(*seglog.DamageError)) {
		if found, ok := errors.AsType[*seglog.DamageError](pin.Prove(seg.Base)); ok && t.p.cfg.OnCorruptSegment != nil {
			t.p.cfg.OnCorruptSegment(seg.Base, found)
		}
		return fmt.Errorf("local segment %s: %w", seg.FileName(), err)
	}
	return err
}

// uploadLimit returns the offset below which batches and their transactions' outcomes are final.
func (s *state) uploadLimit(st seglog.State) int64 {
	if len(s.compactions.pending(st.Compacted.Seq)) > 0 || s.tiers.Discarded {
		return 0
	}
	return s.transactions.LastStable(s.tiers.Start, st.Next)
}
