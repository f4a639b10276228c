package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/pkg/replication"
)

// Open opens a replica of a partition that has a raft group to itself, and joins that.
func Open(cfg Config) (*Partition, error) {
	p := newPartition(cfg)
	p.group = newGroup(p, p.logger)
	p.group.metrics, p.group.upkeep = cfg.Metrics, cfg.UpkeepInterval
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open partition: %w", err)
	}
	err := p.group.open(cfg.Host, replication.GroupConfig{
		Replica: cfg.Replica, Name: fmt.Sprintf("%s/%d", cfg.Topic, cfg.Index), Initial: cfg.Initial, Term: cfg.Term,
		OnStatus: p.onStatus, OnHalt: cfg.OnHalt,
	})
	if err != nil {
		err = errors.Join(err, p.closeLog())
		if p.damaged != nil { // raft does not pass on why
			err = errors.Join(err, p.damaged)
		}
		return nil, err
	}
	p.applyMu.Lock()
	p.stopGroup()
	err = p.ensureLog()
	p.publish()
	p.applyMu.Unlock()
	if err != nil { // its owner may open it again
		return nil, errors.Join(fmt.Errorf("open partition: %w", err), p.Close())
	}
	p.sweepStaged()
	return p, nil
}

// Close ends what Open has returned: it leaves the group, waits for everything that runs for this
// replica and closes its segments. Pending appends are answered with ErrNotLeader.
func (p *Partition) Close() error {
	if !p.stopServing() {
		return nil
	}
	return p.group.close()
}

// onStatus comes from the raft group's goroutine.
func (p *Partition) onStatus(s replication.Status) {
	p.setStatus(s)
	p.group.follow(s, p.Closed())
	if p.cfg.OnStatus != nil {
		p.cfg.OnStatus(s)
	}
}

// EncodeReached implements replication.Membership.
func (p *Partition) EncodeReached(epoch, generation int64) (data, ext []byte) {
	return nil, p.command(kindReached, epoch, generation)
}

func (p *Partition) partitions() []*Partition { return []*Partition{p} }
func (p *Partition) epochStart() []byte       { return p.command(kindEpochStart, p.segmentBytes()) }
func (*Partition) changes() [][]byte          { return nil }
func (*Partition) encode(items []item) []byte { return items[0].head }

func (p *Partition) began() {
	p.note()
	o, _ := p.Offsets()
	p.logger.Info("leading the partition", "term", o.Epoch, "high_watermark", o.HighWatermark)
}
