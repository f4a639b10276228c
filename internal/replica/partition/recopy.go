package partition

import (
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

// A halted partition is copied again in two entries (docs/adr/0064). The first marks it, and the next
// leader epoch begins with an empty log. So readers see a truncation, and all work of the old epoch is fenced.

// A Halt identifies one halt of a partition, and so its records.
type Halt struct {
	Life       int64 `json:"life"` // see seglog.Log.Rewind
	Generation int64 `json:"generation"`
	End        int64 `json:"end"`
}

// Halt reports whether copying has stopped for good.
func (p MirrorProgress) Halt() (h Halt, halted bool) {
	return Halt{p.Life, p.Generation, p.Offsets.HighWatermark}, p.halted()
}

func (s *MirrorState) halted() bool { return s.open() && s.Halted != "" }

func (s *MirrorState) rewinds() bool { return s.halted() && s.Recopy }

// Recopy durably marks the partition to be emptied. It returns ErrMirrorStale unless the partition still
// has that halt, and no promotion is under way.
func (m Mirror) Recopy(h Halt) error {
	if m.p.cfg.level() < featurelevel.Switches || m.p.currentSettings().Mirror.Phase != Mirrored {
		return ErrMirrorStale
	}
	return m.p.commitCommand(m.command(0, MirrorStep{Recopy: &h}), nil)
}

// EndEpoch has a marked partition emptied soon. It does not wait, and maintenance repeats it.
func (m Mirror) EndEpoch() {
	if !m.p.mirror.Load().rewinds() {
		return
	}
	if now, g := m.Progress(), m.p.group.opened(); g != nil && now.rewinds() && m.p.currentSettings().Mirror.Phase != Promoted {
		g.Reelect(uint64(now.Offsets.Epoch))
	}
}

func (p *Partition) applyRecopy(h Halt) *outcome {
	if s := p.state.mirror; !s.halted() || h != (Halt{p.log.Life(), s.Generation, p.next}) {
		return &outcome{err: ErrMirrorStale}
	}
	marked := *p.state.mirror
	marked.Recopy, p.state.mirror = true, &marked
	return &outcome{}
}

// rewind empties the partition. It keeps only what fences outdated commands, and what names objects to delete.
func (p *Partition) rewind(now int64) {
	old, fences := p.state, new(txnstate.Snapshot)
	if t := old.transactions.Snapshot(); t != nil {
		fences.Finished = t.Finished
	}
	p.next, p.state = 0, state{
		epoch: old.epoch, reached: old.reached, segmentBytes: old.segmentBytes,
		producers:    producers.Restore(nil, old.producers.Expired()),
		transactions: txnstate.Restore(fences),
		compactions:  compactions{seq: old.compactions.seq + 1}, // refuses an upload of an old segment
		tiers:        old.tiers.Rewound(now),
		shares:       old.shares.Rewound(),
		mirror:       &MirrorState{Source: old.mirror.Source, Generation: old.mirror.Generation},
	}
	p.log.Rewind(p.state.compactions.seq)
	p.freeSoon(p.log)
}

// publishLifeLocked forgets what is known about the offsets of an earlier life.
func (p *Partition) publishLifeLocked() {
	if p.life.Load() == p.log.Life() {
		return
	}
	p.life.Store(p.log.Life())
	p.futureSegments.Store(nil)
	p.futureUploads.Store(nil)
	p.dueEviction.Store(nil)
	p.tierWriter.Store(0) // its signature would vouch for the old objects
}
