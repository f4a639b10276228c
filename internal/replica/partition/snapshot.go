package partition

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/invariants"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// A snapshot is a captured manifest with the segments that must be on disk for it.
type snapshot struct {
	manifest   any // *Manifest or *ShardManifest
	partitions []*Partition
	goals      []seglog.Goal // the log state to sync for each partition
	// persisted is called once the manifest, of that size in bytes, is durable.
	persisted func(size int) error
}

// Persist makes the segments durable with one sync, then the manifest, and only then removes the
// segments that the manifest no longer names.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	size, err := s.write(sink)
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	err = s.persisted(size)
	for i, g := range s.goals {
		s.partitions[i].compactor.durable.Store(g.State.Compacted.Seq)
		err = errors.Join(err, g.Log.RemoveObsolete(g.State))
	}
	return err
}

func (s *snapshot) write(w io.Writer) (size int, err error) {
	if sink, ok := w.(iosched.PatientSink); ok {
		err = seglog.SyncSpread(s.goals, sink.Patience)
	} else {
		err = seglog.SyncAll(s.goals)
	}
	if err != nil {
		return 0, fmt.Errorf("sync segments: %w", err)
	}
	b, err := json.Marshal(s.manifest)
	if err != nil {
		return 0, err
	}
	return w.Write(b)
}

// Release implements raft.FSMSnapshot.
func (*snapshot) Release() {}

// capture adds the partition's segments to a snapshot, and returns its manifest.
func (p *Partition) capture(into *snapshot) (Manifest, error) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.broken != nil {
		return Manifest{}, p.broken
	}
	if err := p.ensureLog(); err != nil {
		return Manifest{}, err
	}
	st := p.log.State()
	into.partitions, into.goals = append(into.partitions, p), append(into.goals, seglog.Goal{Log: p.log, State: st})
	m := p.state.manifest(st)
	if invariants.Enabled {
		p.assert("snapshot", p.checkManifest(m))
	}
	return m, nil
}

// pinFor pins the segments of a manifest, for a follower to fetch.
func (p *Partition) pinFor(st seglog.State) (*seglog.Pin, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log == nil {
		return nil, ErrClosed
	}
	pin := p.log.Pin()
	if err := pin.Serve(st); err != nil {
		if g := p.group.opened(); g != nil {
			g.WantSnapshot() // after RemoveExpired, there may be no newer manifest yet
		}
		return nil, errors.Join(fmt.Errorf("the manifest is outdated: %w", err), pin.Close())
	}
	return pin, nil
}

// install replaces the partition's state by a manifest's. It adopts the staged segments, if any, and
// truncates the log to the manifest. A failure leaves the partition broken. The caller holds the state
// machine's stageMu.
func (p *Partition) install(m Manifest) error {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if err := p.restore(m); err != nil {
		err = fmt.Errorf("%w: install the manifest at offset %d: %w", ErrStorage, m.Log.Next, err)
		if p.broken == nil {
			p.broken = err // not logged here: the node reports it and reopens the replica
		}
		return err
	}
	if invariants.Enabled {
		p.assert("install", p.checkManifest(m))
	}
	p.publish()
	return nil
}

func (p *Partition) restore(m Manifest) error {
	if p.log != nil {
		if err := p.log.Close(); err != nil {
			return err
		}
	}
	err := seglog.Adopt(p.cfg.Segments.FS, logDir(p.cfg.Dir), stagedDir(p.cfg.Dir), m.Log)
	if err != nil && !errors.Is(err, seglog.ErrNotStaged) {
		return err
	}
	p.state = m.state()
	p.producersRestored = true
	p.compactor.durable.Store(m.Log.Compacted.Seq)
	if err := p.openLog(m.Log); err != nil {
		return err
	}
	p.state.active.begin(p.log, m.ActiveSince)
	p.notifyCompactor()
	return nil
}
