package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/pkg/replication"
)

// A Solo is one replica of a raft group that holds exactly one partition.
type Solo struct{ p *Partition }

func newSolo(cfg Config) *Solo {
	p := newPartition(cfg)
	s := &Solo{p}
	p.group = newGroup(s, p.logger)
	p.group.metrics, p.group.upkeep = cfg.Metrics, cfg.MaintenanceInterval
	return s
}

// OpenSolo opens a replica of a partition that has a raft group to itself, and joins that.
func OpenSolo(cfg Config) (*Solo, error) {
	s := newSolo(cfg)
	p := s.p
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open partition: %w", err)
	}
	err := p.group.open(cfg.Host, replication.GroupConfig{
		Replica: cfg.Replica, Name: fmt.Sprintf("%s/%d", cfg.Topic, cfg.Index), Initial: cfg.Initial, Term: cfg.Term,
		OnStatus: s.onStatus, OnHalt: cfg.OnHalt,
	})
	if err != nil {
		err = errors.Join(err, p.closeLog())
		if p.damaged != nil { // raft does not pass on why
			err = errors.Join(err, p.damaged)
		}
		return nil, err
	}
	p.applyMu.Lock()
	s.stopGroup()
	err = p.ensureLog()
	p.publish()
	p.applyMu.Unlock()
	if err != nil { // its owner may open it again
		return nil, errors.Join(fmt.Errorf("open partition: %w", err), s.Close())
	}
	p.sweepStaged()
	return s, nil
}

// Close ends what Open has returned: it leaves the group, waits for everything that runs for this
// replica and closes its segments. Pending appends are answered with ErrNotLeader.
func (s *Solo) Close() error {
	if !s.p.stopServing() {
		return nil
	}
	return s.p.group.close()
}

// onStatus comes from the raft group's goroutine.
func (s *Solo) onStatus(status replication.Status) {
	s.p.setStatus(status)
	s.p.group.follow(status, s.p.Closed())
	if s.p.cfg.OnStatus != nil {
		s.p.cfg.OnStatus(status)
	}
}

// EncodeReached implements replication.Membership.
func (s *Solo) EncodeReached(epoch, generation int64) (data, ext []byte) {
	return nil, s.p.command(kindReached, epoch, generation)
}

func (s *Solo) epochStart() []byte         { return s.p.command(kindEpochStart, s.p.segmentBytes()) }
func (s *Solo) changes() [][]byte          { return nil }
func (s *Solo) encode(items []item) []byte { return items[0].head }

func (s *Solo) began() {
	s.note()
	o, _ := s.p.Offsets()
	s.p.logger.Info("leading the partition", "term", o.Epoch, "high_watermark", o.HighWatermark)
}

// Partition returns the raft group's only partition.
func (s *Solo) Partition() *Partition { return s.p }

// Partitions implements Machine.
func (s *Solo) Partitions() []*Partition { return []*Partition{s.p} }

// Group implements Machine.
func (s *Solo) Group() *replication.Group { return s.p.Group() }

// Size implements Machine.
func (s *Solo) Size() int64 { return s.p.Size() }

// CanSplit implements Machine.
func (*Solo) CanSplit() bool { return false }
