package partition

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/pkg/replication"
)

// A Solo is one replica of a raft group that holds exactly one partition.
type Solo struct {
	p *Partition

	// stageMu allows one snapshot transfer, sweep or Restore at a time.
	stageMu    sync.Mutex
	stager     stager
	installing *Offsets // the end of the manifest that Staged has accepted, until Restore

	wanted      atomic.Pointer[Split] // see WantSealed
	seal        atomic.Pointer[Seal]
	sealDurable atomic.Bool   // a durable manifest has the seal
	applied     atomic.Uint64 // index of the last applied entry; 0 if none since the replica was opened
	reannounce  atomic.Bool   // the running ApplyBatch may change whether the partition is served

	// These are as in Shard.
	statusMu   sync.Mutex
	status     replication.Status
	sealsKnown bool
}

func newSolo(cfg Config) *Solo {
	p := newPartition(cfg, &cfg)
	s := &Solo{p: p, stager: stager{cfg: &cfg, logger: p.logger()}}
	p.group = newGroup(s, 1, &cfg, s.stager.logger)
	s.stager.arriving = p.group.arriving
	return s
}

// OpenSolo opens a replica and joins its raft group.
func OpenSolo(cfg Config) (*Solo, error) {
	s := newSolo(cfg)
	p := s.p
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open partition: %w", err)
	}
	err := p.group.open(replication.GroupConfig{Name: fmt.Sprintf("%s/%d", cfg.Topic, cfg.Index), OnStatus: s.onStatus})
	if err != nil {
		err = errors.Join(err, p.closeLog())
		if p.corrupt != nil { // raft drops the error of Restore
			err = errors.Join(err, p.corrupt)
		}
		return nil, err
	}
	p.applyMu.Lock()
	if p.broken != nil { // an entry failed while the raft group was being opened
		s.Group().Stop(p.broken)
	}
	err = p.ensureLog()
	p.publish()
	p.applyMu.Unlock()
	if err != nil { // close the replica, so that the caller can open it again
		return nil, errors.Join(fmt.Errorf("open partition: %w", err), s.Close())
	}
	s.sweep()
	return s, nil
}

// SettleSolo turns all that a closed replica's raft log holds, committed or not, into the state of
// a raft group whose only replica is into (replication.Host.Settle). The directory then holds the
// whole partition. It may be repeated.
func SettleSolo(cfg Config, into uint64) error {
	s := newSolo(cfg)
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return fmt.Errorf("settle partition: %w", err)
	}
	return errors.Join(cfg.Host.Settle(cfg.Replica, into, adopting{s, &cfg}), s.p.closeLog())
}

// Close implements Machine.
func (s *Solo) Close() error {
	if !s.p.stopServing() {
		return nil
	}
	return s.p.group.close()
}

// onStatus handles a change of leadership, on the raft group's goroutine.
func (s *Solo) onStatus(status replication.Status) {
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	s.status, s.sealsKnown = status, status.Leading && s.p.group.knowsSeals(s.applied.Load())
	s.p.setStatus(status)
	s.p.group.follow(status, s.p.Closed())
	s.announce()
}

// ApplyBatch implements replication.StateMachine.
func (s *Solo) ApplyBatch(entries []*raft.Log) []any {
	defer s.announceApplied()
	s.p.applyMu.Lock()
	defer s.p.applyMu.Unlock()
	responses := make([]any, len(entries))
	for i, l := range entries {
		if l.Type != raft.LogCommand {
			continue
		}
		responses[i] = s.apply(l)
		s.applied.Store(l.Index)
	}
	s.p.publish()
	return responses
}

// apply applies one entry, unless an earlier one has failed.
func (s *Solo) apply(l *raft.Log) *outcome {
	if s.p.broken != nil {
		return &outcome{err: s.p.broken}
	}
	out, err := s.dispatch(l)
	if err != nil {
		s.p.broken = s.p.group.fail(l, err)
		return &outcome{err: s.p.broken}
	}
	return out
}

func (s *Solo) dispatch(l *raft.Log) (*outcome, error) {
	if isSeal(l) {
		return &outcome{}, s.applySeal(l)
	}
	c, err := decodeCommand(l.Extensions)
	if err != nil || s.p.Sealed() && c.kind != kindReached {
		return void, err
	}
	if c.kind == kindEpochStart {
		s.reannounce.Store(true)
	}
	return s.p.apply(l, c, l.Data)
}

// Reached implements replication.Membership.
func (s *Solo) Reached() (epoch, generation int64) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	return s.p.reached[0], s.p.reached[1]
}

// EncodeReached implements replication.Membership.
func (s *Solo) EncodeReached(epoch, generation int64) (data, ext []byte) {
	return nil, s.p.command(kindReached, epoch, generation)
}

func (s *Solo) epochStart() []byte         { return s.p.command(kindEpochStart, s.p.appender.segmentBytes()) }
func (s *Solo) encode(items []item) []byte { return items[0].command }

func (s *Solo) began() {
	s.note()
	o, _ := s.p.Offsets()
	s.p.logger().Info("leading the partition", "term", o.Epoch, "high_watermark", o.HighWatermark)
}

// Partition returns the raft group's only partition.
func (s *Solo) Partition() *Partition { return s.p }

// Partitions implements Machine.
func (s *Solo) Partitions() []*Partition { return []*Partition{s.p} }

// Group implements Machine.
func (s *Solo) Group() *replication.Group { return s.p.Group() }

// Size implements Machine.
func (s *Solo) Size() int64 { return s.p.Size() }
