package replica

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A shard that has lost all replicas with a state is recovered from one node's earlier copies.

// intactCopies returns the copies that a shard can be seeded with, by its slots.
func (r *Manager) intactCopies(v *cluster.View, g cluster.RaftGroup) map[uint32]partition.Copy {
	copies := make(map[uint32]partition.Copy)
	for _, p := range v.Members(g.ID) {
		if c, ok := r.earlier(partition.Identity{TopicID: p.TopicID, Index: p.Partition}); ok && !c.Corrupt {
			copies[p.Slot] = c
		}
	}
	return copies
}

// A Seed says how far a node has got in a partition.
type Seed struct {
	Life int64 // see seglog.Log.Rewind
	Next int64
}

func seedOf(c partition.Copy) Seed { return Seed{c.Manifest.Log.Life(), c.Manifest.Log.Next} }

// rank orders seeds, and their sums. A log from before a recopy is the older one, even if it is longer.
func (s Seed) rank() int64 { return s.Life<<44 + s.Next }

// Seeds returns the partitions that this node could recover a shard with, without a
// replica of that shard. During a split or merge these are still in their sources, whose raft logs may
// have more.
func (r *Manager) Seeds(v *cluster.View, g cluster.RaftGroup) map[peers.PartitionID]Seed {
	seeds := make(map[peers.PartitionID]Seed)
	for _, c := range r.intactCopies(v, g) {
		seeds[idOf(c.Identity)] = seedOf(c)
	}
	if g.Split == nil || g.Recovered != nil {
		return seeds
	}
	for source, partitions := range g.Split.Sources() {
		for _, o := range r.openOf(source) {
			for _, p := range partitions {
				id, seed := peers.PartitionID{TopicID: p.TopicID, Index: p.Partition}, Seed{}
				if applied, ok := r.byReplica(id, o.ID); ok {
					offsets, _ := applied.Offsets()
					seed = Seed{applied.Storage().Life(), offsets.HighWatermark}
				}
				if seed.rank() >= seeds[id].rank() {
					seeds[id] = seed
				}
			}
		}
	}
	return seeds
}

// SeedReplica returns the id under which this node's Seeds survive: that of its replica of the shard, or
// else the unused one in Initial. ok is false if there are no Seeds, or a recovery has abandoned them.
func (r *Manager) SeedReplica(v *cluster.View, g cluster.RaftGroup) (replica uint64, ok bool) {
	if !g.Inherits() || len(r.Seeds(v, g)) == 0 {
		return 0, false
	}
	if replica, needed, _ := r.assignedHere(g); needed {
		return replica, true
	}
	return g.Initial[0].ID, g.Recovered == nil
}

// Stateless reports whether a replica has neither taken its shard's partitions over nor received them.
func (r *Manager) Stateless(g cluster.RaftGroup, replica uint64) bool {
	return g.Inherits() && !r.host.Holds(replica)
}

// statelessStatus returns NodeStatus.Stateless.
func (r *Manager) statelessStatus(v *cluster.View) (all map[uint64]int64) {
	for _, g := range v.Shards {
		replica, needed, _ := r.assignedHere(g)
		if !needed || r.led(g.ID) || !r.Stateless(g, replica) {
			continue
		}
		if all == nil {
			all = make(map[uint64]int64)
		}
		all[replica] = 0
		for _, c := range r.intactCopies(v, g) {
			all[replica] += seedOf(c).rank()
		}
	}
	return all
}

// recover gives the first replica of a recovered raft group its state, unless it has that already.
func (r *Manager) recover(g cluster.RaftGroup, settings partition.Settings) (err error) {
	switch note := g.Recovered; {
	case !r.Stateless(g, note.From):
		err = r.recoverFromSurvivor(g.ID, note, settings)
	case r.Stateless(g, note.Into):
		err = r.seed(g)
	}
	if err != nil {
		return err
	}
	return r.DropAdoptions(g.Recovered)
}

// needsSeed reports whether opening a replica would seed it.
func (r *Manager) needsSeed(g cluster.RaftGroup, replica uint64) bool {
	return g.Recovered != nil && g.Recovered.Into == replica && r.Stateless(g, g.Recovered.From) && r.Stateless(g, replica)
}

// seed is recoverFromSurvivor for a survivor without a state. A partition without a copy restarts empty.
func (r *Manager) seed(g cluster.RaftGroup) error {
	note := g.Recovered
	f, err := r.found(g, note.Into)
	if err != nil {
		return err
	}
	copies := r.intactCopies(r.view(), g)
	for slot, c := range copies {
		if err := f.Add(slot, c); err != nil {
			return err
		}
	}
	if f.Adoptions, err = r.adoptions(note); err != nil {
		return err
	}
	manifest, err := f.Finish(nil)
	if err != nil {
		return err
	}
	if err := r.host.Begin(note.Into, []uint64{note.Into}, max(note.Term, f.Term)+replication.TermGap, manifest); err != nil {
		return fmt.Errorf("seed it with earlier copies: %w", err)
	}
	r.log.Warn("recovering from earlier copies of the partitions; acknowledged records that they lack are lost",
		g.ID.LogAttrs("replica", note.Into, "partitions", len(copies))...)
	return nil
}
