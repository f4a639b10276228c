package health

import (
	"fmt"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
)

// unplaced finds partitions that the winner has not given any replicas.
func unplaced(in *Input) (found []Finding) {
	var why groups
	up := 0
	for _, n := range in.Nodes {
		if n.Registered && n.Wish != cluster.WishDecommissioned {
			up++
		}
	}
	tooLarge, room := make(map[string]error), sync.OnceValue(func() *cluster.Capacity { return in.View.Capacity() })
	for i := range in.Partitions {
		p := &in.Partitions[i]
		if len(p.Replicas) > 0 || in.View.IsBroken(p.TP()) {
			continue
		}
		a, foreign := in.View.Assignments.Lookup(p.TP())
		_, dead := in.View.Deleted[a.TopicID]
		need := int(in.View.Topics.Get(p.Topic).ReplicationFactor)
		exceeds, asked := tooLarge[p.Topic]
		if t := in.View.Topics.Get(p.Topic); !asked {
			capacity := *room()
			exceeds = capacity.Take(int(t.Partitions-in.View.EverPlaced(p.Topic, t)), need)
			tooLarge[p.Topic] = exceeds
		}
		switch {
		case foreign && !dead:
			why.add(p, fmt.Sprintf("their assignment belongs to topic id %s, which was never deleted", a.TopicID),
				fmt.Sprintf("if you can lose that topic's records: etcdctl del %sassignments/%s", in.Base, in.Reader.name(p.TP().String())))
		case exceeds != nil:
			why.add(p, exceeds.Error(), "add nodes, or delete the topic, which destroys the records of all its partitions: raftsman topic delete "+in.Reader.name(p.Topic))
		case need > up:
			why.add(p, fmt.Sprintf("%d replicas need as many nodes with room, and a majority of them up; %d %s up", need, up, isAre(up)),
				"start or add nodes (raftsman node list); or create the topic again with fewer replicas, which destroys the records of all its partitions")
		default:
			why.add(p, "the controller has not placed them yet",
				"wait a few seconds; if it persists, check for a controller: raftsman cluster status")
		}
	}
	for _, g := range why {
		found = append(found, Finding{
			Kind: "partitions-unplaced", Severity: Broken, Partitions: g.names(), Do: g.do,
			What: fmt.Sprintf("%s without replicas (%s): %s", g.count(), in.Reader.some(g.names()), g.cause),
		})
	}
	return found
}

// leaderless finds partitions that can't be written or read.
func leaderless(in *Input) (found []Finding) {
	var lost, headless groups
	for i := range in.Partitions {
		switch p := &in.Partitions[i]; {
		case len(p.Replicas) == 0:
		case p.minority && len(p.RolledBack) > 0:
			cause, do := rollbackAdvice(p)
			lost.add(p, cause, do, slices.Concat(p.RolledBack, p.Offline, p.Wiped)...)
		case p.minority:
			away := slices.Sorted(slices.Values(slices.Concat(p.Offline, p.Wiped)))
			cause, do := "too many replicas are on "+named(away), "start "+named(away)+" again, with the existing data"
			if len(p.Wiped) > 0 {
				cause += "; " + named(p.Wiped) + " came back with an empty data directory"
				do += "; put the old data directory of " + named(p.Wiped) + " back if there is one"
			}
			do += "; until then these can't be written; if the data is permanently lost"
			if len(away) == len(p.Replicas) {
				do += ": raftsman partition recover re-creates them empty, which loses all their records"
			} else {
				do += recoverRemedy
			}
			lost.add(p, cause, do, away...)
		case p.Leader < 0:
			headless.add(p, "", "", p.Replicas...)
		}
	}
	for _, g := range lost {
		found = append(found, Finding{
			Kind: "partitions-without-majority", Severity: Broken, Partitions: g.names(), Nodes: g.nodes,
			Since: in.since(g.nodes),
			What:  fmt.Sprintf("%s without a majority (%s): %s", g.count(), in.Reader.some(g.names()), g.cause),
			Do:    g.do,
		})
	}
	for _, g := range headless {
		found = append(found, Finding{
			Kind: "partitions-without-leader", Severity: Broken, Partitions: g.names(), Nodes: g.nodes,
			What: fmt.Sprintf("%s without a leader (%s), though a majority of the replicas on %s responds", g.count(), in.Reader.some(g.names()), named(g.nodes)),
			Do:   "wait a few seconds for an election; if it persists, check the logs of these nodes",
		})
	}
	return found
}

// lagging finds replicas that are there and don't have everything.
func lagging(in *Input) (found []Finding) {
	var behind, unreached, moving groups
	broken := in.brokenLinks()
	for i := range in.Partitions {
		switch p := &in.Partitions[i]; {
		case p.Leader < 0 || p.minority:
		case p.Moving && !p.waitsForCopy():
			moving.add(p, "", "")
		case p.unconfirmed && !p.Moving: // it is new, and its followers may not have opened it yet
		case slices.ContainsFunc(p.Lagging, func(id int32) bool { return slices.Contains(broken, linkOf(id, p.Leader)) }):
			unreached.add(p, "", "", append(slices.Clip(p.Lagging), p.Leader)...)
		case len(p.Lagging) > 0:
			behind.add(p, "", "", p.Lagging...)
		}
	}
	for _, g := range behind {
		found = append(found, Finding{
			Kind: "partitions-under-replicated", Severity: Degraded, Partitions: g.names(), Nodes: g.nodes,
			What: fmt.Sprintf("%s under-replicated (%s): the replicas on %s are catching up", g.count(), in.Reader.some(g.names()), named(g.nodes)),
			Do: fmt.Sprintf("wait; raftsman partition list --node %d --problems shows how many are left; if that does not fall, check that node's disk, network and log",
				g.nodes[0]),
		})
	}
	for _, g := range unreached {
		found = append(found, Finding{
			Kind: "partitions-under-replicated", Severity: Degraded, Partitions: g.names(), Nodes: g.nodes,
			What: fmt.Sprintf("%s under-replicated (%s): a link between %s fails", g.count(), in.Reader.some(g.names()), named(g.nodes)),
			Do:   "check the network and DNS between these nodes",
		})
	}
	for _, g := range moving {
		found = append(found, Finding{
			Kind: "partitions-moving", Severity: Info, Partitions: g.names(),
			What: fmt.Sprintf("%s moving to other replicas (%s)", g.count(), in.Reader.some(g.names())),
			Do:   "nothing; raftsman ops list shows the operations",
		})
	}
	return found
}

// waitsForCopy reports whether a moving partition lacks a copy until a replica has caught up, as in a rebuild or a
// recovery. In an ordinary move the replica that leaves is still in sync, and a higher replication factor loses none.
func (p *Partition) waitsForCopy() bool {
	copies := len(p.Replicas)
	if !p.recovered {
		copies = min(copies, len(p.former))
	}
	return len(p.Lagging) > 0 && len(p.caughtUp) < copies
}

// wiped finds replicas whose node came back with an empty disk.
func wiped(in *Input) (found []Finding) {
	var gone groups
	for i := range in.Partitions {
		if p := &in.Partitions[i]; len(p.Wiped) > 0 && !p.minority {
			gone.add(p, "", "", p.Wiped...)
		}
	}
	for _, g := range gone {
		found = append(found, Finding{
			Kind: "replicas-wiped", Severity: Degraded, Partitions: g.names(), Nodes: g.nodes,
			What: fmt.Sprintf("%s lost a replica (%s): %s came back with an empty data directory", g.count(), in.Reader.some(g.names()), named(g.nodes)),
			Do:   "wait: the controller gives them new replicas there, which are filled from the leaders",
		})
	}
	return found
}

// rollbackAdvice explains a partition that lacks a majority because of rolled-back replicas.
func rollbackAdvice(p *Partition) (cause, do string) {
	cause = "the data directory of " + named(p.RolledBack) + " was rolled back to an older copy"
	if away := slices.Concat(p.Offline, p.Wiped); len(away) > 0 {
		return cause + ", and only " + named(away) + " can tell what it lacks",
			"start " + named(away) + " again with its data; if that is permanently lost" + recoverRemedy
	}
	return cause, "wait a few seconds; if it persists, put the newer data directories back, or lose the acknowledged records that only they had: raftsman cluster accept-rollback --force"
}

// rolledBack finds replicas that are recovering from a rollback of their disks.
func rolledBack(in *Input) (found []Finding) {
	var old groups
	for i := range in.Partitions {
		if p := &in.Partitions[i]; len(p.RolledBack) > 0 && !p.minority {
			do := "wait: they recover once all their other replicas respond; do not roll back another node until then"
			if len(p.RolledBack) > 1 { // they may be half of the voters, which differ from the replicas during a move
				_, do = rollbackAdvice(p)
			}
			old.add(p, "", do, p.RolledBack...)
		}
	}
	for _, g := range old {
		found = append(found, Finding{
			Kind: "replicas-rolled-back", Severity: Degraded, Partitions: g.names(), Nodes: g.nodes,
			What: fmt.Sprintf("%s missing a replica (%s): the data directory of %s was rolled back to an older copy", g.count(), in.Reader.some(g.names()), named(g.nodes)),
			Do:   g.do,
		})
	}
	return found
}
