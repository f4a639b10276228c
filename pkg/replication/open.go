package replication

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/manifest"
)

// maxAppendEntries are sent in one message, if they are not too large for that (raftnet).
const maxAppendEntries = 16

// OpenGroup opens a replica. It returns when the state machine was restored
// from the newest manifest; the rest of the log is applied once the group has
// a leader.
func (h *Host) OpenGroup(cfg GroupConfig) (_ *Group, err error) {
	g := &Group{
		host: h, cfg: cfg, replica: cfg.Replica, log: h.logger(cfg.Name, cfg.Replica),
		notify: make(chan bool, 8), observed: make(chan raft.Observation, 16), kick: make(chan struct{}, 1),
		begun: make(chan struct{}), done: make(chan struct{}),
	}
	g.status.Store(&Status{})
	g.leadership.Store(&leadership{})
	h.opening.RLock()
	defer h.opening.RUnlock()
	if err := h.reserve(cfg.Replica); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			h.remove(cfg.Replica)
			if g.trans != nil {
				err = errors.Join(err, g.trans.Close())
			}
			if g.store != nil {
				err = errors.Join(err, g.store.Close())
			}
			err = fmt.Errorf("open replica %d of %s: %w", cfg.Replica, cfg.Name, err)
		}
	}()
	if g.store, err = h.openStore(cfg.Replica); err != nil {
		return nil, err
	}
	g.snapshots = h.recordedSnapshots(cfg.Replica, g.store, &g.end, g)
	if err := g.checkRollback(); err != nil {
		return nil, err
	}
	if g.trans, err = h.net.GatedGroup(cfg.Replica, g.admits); err != nil {
		return nil, err
	}
	g.trans.SetInstaller(func(ctx context.Context, peer uint64, manifest []byte, send func() error) error {
		g.sendingTo.Store(peer, true)
		defer g.sendingTo.Delete(peer)
		return g.stageAt(ctx, peer, manifest, send)
	})
	g.trans.SetPacer(g.paceHistory)
	if s, ok := g.store.(aheadLog); ok {
		g.ahead.log = s
	}
	g.attachPlacer()
	g.trans.SetCommitLimit(g.tellable)
	if err := g.bootstrapOnce(); err != nil {
		return nil, err
	}
	if err := g.checkReach(); err != nil {
		return nil, err
	}
	if err := g.startRaft(); err != nil {
		return nil, err
	}
	g.shutdown = sync.OnceValue(g.raft.Shutdown)
	g.life, g.cancel = context.WithCancel(h.ctx)
	close(g.begun)
	g.ahead.raft.Store(g.raft)
	g.trans.SetCommitted(g.commitIndex)
	g.trans.SetMayRest(g.mayRest)
	g.trans.SetScreen(g.screen)
	g.raft.RegisterObserver(raft.NewObserver(g.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	go g.run(g.life)
	if err := h.publish(g); err != nil {
		return nil, errors.Join(err, g.Close()) // which may be under way
	}
	h.failover.poke()
	if g.RolledBack() {
		h.inquirer.poke()
	}
	return g, nil
}

// startRaft returns an error where raft panics because the log can't be used: its disk
// has failed, or the host was closed meanwhile.
func (g *Group) startRaft() (err error) {
	defer func() {
		if g.host.wal == nil || !g.host.wal.Failed() && g.host.ctx.Err() == nil {
			return
		}
		if p := recover(); p != nil {
			if _, bug := p.(runtime.Error); bug { // anything else is how raft reports the log's error
				g.log.Error("BUG: raft panicked while starting", "panic", p, "stack", string(debug.Stack()))
			}
			err = fmt.Errorf("start raft: %v", p)
		}
	}()
	g.stable.StableStore = g.store
	g.trans.SetBeforeVote(g.stable.await)
	g.raft, err = raft.NewRaft(g.raftConfig(), fsm{g.cfg.StateMachine, g}, groupLog{g.store, g}, &g.stable, g.snapshots, g.trans)
	return err
}

func (g *Group) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(g.replica)
	c.HeartbeatTimeout = g.host.cfg.HeartbeatTimeout
	c.ElectionTimeout = g.host.cfg.ElectionTimeout
	if g.restrained {
		c.HeartbeatTimeout, c.ElectionTimeout = never, never
	}
	c.LeaderLeaseTimeout = g.host.cfg.HeartbeatTimeout // ours is checkMajority; raft looks the less often the longer it is
	c.CommitTimeout = g.host.cfg.CommitTimeout
	c.MaxAppendEntries = maxAppendEntries
	// Entries that wait in a buffered channel when raft shuts down are never
	// answered; a proposer that blocks gathers larger ones meanwhile.
	c.BatchApplyCh = false
	c.NotifyCh = g.notify
	c.Logger = &raftLogger{log: g.log}
	c.NoLegacyTelemetry = true
	// Snapshots are taken by snapshotLoop, by bytes; these two only keep raft
	// from taking them on its own.
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = 1 << 60
	c.TrailingLogs = boltEntries
	if g.host.wal == nil {
		// raft-boltdb does not say how many bytes it holds: raft counts entries.
		c.SnapshotInterval = 30 * time.Second
		c.SnapshotThreshold = 4096
	}
	return c
}

var keyBootstrapped = []byte("Bootstrapped")

// bootstrapOnce writes the group's first configuration if this replica belongs
// to it and never did so.
func (g *Group) bootstrapOnce() error {
	done, err := getUint64(g.store, keyBootstrapped)
	if err != nil {
		return err
	}
	exists, err := raft.HasExistingState(g.store, g.store, g.snapshots)
	if err != nil {
		return err
	}
	if done == 1 {
		if !exists {
			return errors.New("it was bootstrapped once and its log is empty now: the log was lost; remove the replica and let it be rebuilt")
		}
		return nil
	}
	var configuration raft.Configuration
	mine := false
	for _, id := range g.cfg.Initial {
		mine = mine || id == g.replica
		configuration.Servers = append(configuration.Servers, raft.Server{Suffrage: raft.Voter, ID: serverID(id), Address: serverAddr(id)})
	}
	if !mine {
		return nil
	}
	if cut, err := g.bootstrapCutOff(); err != nil {
		return err
	} else if cut {
		if err := g.store.SetUint64(keyCurrentTerm, 0); err != nil {
			return err
		}
		exists = false
	}
	if !exists {
		if err := raft.BootstrapCluster(g.raftConfig(), g.store, g.store, g.snapshots, g.trans, configuration); err != nil {
			return fmt.Errorf("bootstrap: %w", err)
		}
	}
	if term, err := getUint64(g.store, keyCurrentTerm); err != nil {
		return err
	} else if term < g.cfg.Term {
		if err := g.store.SetUint64(keyCurrentTerm, g.cfg.Term); err != nil {
			return err
		}
	}
	return g.store.SetUint64(keyBootstrapped, 1)
}

// bootstrapCutOff says whether a crash came between the term that raft writes first and
// the configuration. Raft takes the term alone for a group's state, and the replica would
// be without members for ever.
func (g *Group) bootstrapCutOff() (bool, error) {
	if last, err := g.store.LastIndex(); err != nil || last > 0 {
		return false, err
	}
	if list, err := g.snapshots.List(); err != nil || len(list) > 0 {
		return false, err
	}
	term, err := getUint64(g.store, keyCurrentTerm)
	return term == 1, err // a group's first leader is elected in term 2
}

// ErrManifestLost says that the log of manifests lacks one that was durable. A bit
// that flips in its last record looks like a write that a crash has torn.
var ErrManifestLost = errors.New("a manifest is lost")

// findLost says which group's manifest is older than its log knows it to be.
func (h *Host) findLost() error {
	for _, replica := range h.wal.Groups() {
		recorded, err := getUint64(h.wal.Group(replica), keySnapshotIndex)
		if err != nil {
			return err
		}
		list, err := h.manifests.Group(replica).List()
		if err != nil {
			return err
		}
		if recorded > 0 && (len(list) == 0 || list[0].Index < recorded) {
			file, end := h.manifests.End()
			return fmt.Errorf("%w: %w", ErrManifestLost, &manifest.DamageError{File: file, Offset: end,
				Reason: fmt.Sprintf("the manifest of replica %d at index %d was durable, and is not there", replica, recorded)})
		}
	}
	return nil
}

// checkReach refuses a log that does not reach back to the newest manifest:
// raft would apply what there is and leave a hole.
func (g *Group) checkReach() error {
	recorded, err := getUint64(g.store, keySnapshotIndex)
	if err != nil {
		return err
	}
	list, err := g.snapshots.List()
	if err != nil {
		return err
	}
	var have uint64
	if len(list) > 0 {
		have = list[0].Index
		g.end.set(have, list[0].Term)
	}
	if have < recorded {
		return fmt.Errorf("the newest manifest is at index %d, but one at %d was durable: the log of manifests is corrupt; remove the replica and let it be rebuilt", have, recorded)
	}
	// A snapshot may have been installed and the log before it not removed yet.
	if err := dropForeign(g.store, g.end.get()); err != nil {
		return err
	}
	first, err := g.store.FirstIndex()
	if err != nil {
		return err
	}
	if first > have+1 {
		return fmt.Errorf("the log begins at index %d and the newest manifest ends at %d: entries between are missing; remove the replica and let it be rebuilt", first, have)
	}
	return nil
}
