package partition

import (
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/pkg/replication"
)

// Snapshot implements replication.StateMachine.
func (s *Solo) Snapshot() (raft.FSMSnapshot, error) {
	seal := s.seal.Load()
	snap := &snapshot{persisted: func(int) error {
		s.sealDurable.CompareAndSwap(false, seal != nil)
		s.sweep()
		return nil
	}}
	m, err := s.p.capture(snap)
	if err != nil {
		return nil, err
	}
	m.Seal = seal
	m = m.versioned()
	snap.manifest = &m
	return snap, nil
}

// Restore implements replication.StateMachine.
func (s *Solo) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxManifest))
	if err != nil {
		return fmt.Errorf("read manifest: %w", err)
	}
	m, err := DecodeManifest(b)
	if err != nil {
		return err
	}
	return s.install(m)
}

func (s *Solo) install(m Manifest) error {
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	if err := s.p.install(m); err != nil {
		return err
	}
	s.stager.forget()
	if s.installing = nil; m.Seal != nil {
		s.sealDurable.Store(true)
		s.markSealed(m.Seal)
	}
	return nil
}

// targets returns a manifest's only stageTarget. A file's number is its segment's base offset.
func (s *Solo) targets(m Manifest) []stageTarget {
	return []stageTarget{{dir: s.p.cfg.Dir, log: m.Log, file: func(base int64) int64 { return base }, needed: func() bool { return true }}}
}

// Stage implements replication.Stager.
func (s *Solo) Stage(ctx context.Context, manifest []byte, fetch replication.Fetch, progress func(done, total int64)) error {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	s.installing = nil
	s.stager.makeRoom(s.p, m.Log)
	return s.stager.stage(ctx, s.Partitions(), s.targets(m), fetch, progress)
}

// Staged implements replication.Stager.
func (s *Solo) Staged(manifest []byte) error {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	if applied, _ := s.p.Offsets(); m.Log.Next < applied.HighWatermark {
		return fmt.Errorf("the manifest ends at offset %d, this replica has applied all before %d", m.Log.Next, applied.HighWatermark)
	}
	err = s.stager.check(s.targets(m))
	if s.installing = nil; err == nil {
		s.installing = &Offsets{HighWatermark: m.Log.Next, Epoch: m.Epoch}
	}
	return err
}

// sweep abandons a snapshot transfer that is no longer needed. A manifest that Staged has accepted
// is needed until the replica has applied something that comes after it.
func (s *Solo) sweep() {
	if !s.stageMu.TryLock() {
		return
	}
	defer s.stageMu.Unlock()
	applied, _ := s.p.Offsets()
	if end := s.installing; end != nil && applied.HighWatermark <= end.HighWatermark && applied.Epoch <= end.Epoch {
		return
	}
	if s.stager.sweep(s.p) {
		s.stager.release()
	}
}

// Source implements replication.Stager.
func (s *Solo) Source(manifest []byte) (replication.Source, error) {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return nil, err
	}
	pin, err := s.p.pinFor(m.Log)
	if err != nil {
		return nil, err
	}
	return pin, nil
}
