package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// This file has the rule for room (ADR 83): after a node's replicas have arrived and grown, a share of its disk
// must still be free. Everything is computed from the placements and the nodes' reports, so a new controller knows
// what is on its way.

// footprint is what replicas take on a disk.
type footprint struct{ bytes, growth int64 }

func (f footprint) planned() int64 { return f.bytes + f.growth }

func (f footprint) plus(other footprint) footprint {
	return footprint{bytes: f.bytes + other.bytes, growth: f.growth + other.growth}
}

// disk is a node's space for replicas.
type disk struct {
	capacity  int64     // see diskspace.Ledger.Capacity; 0: unknown, so everything fits
	logGrowth int64     // what the write-ahead log may still grow by
	used      footprint // also by replicas that are on their way in or out
	arriving  int64     // bytes of the replicas that are on their way in
	staged    int64     // the part of them that it has received
	demand    growths   // of all its replicas
}

// plannedCapacity is the capacity after the write-ahead log has grown. The log gets at most half, because a limit
// that the disk cannot hold must not stop all moves.
func (d disk) plannedCapacity() int64 { return d.capacity - min(d.logGrowth, d.capacity/2) }

// capacityWithLog is the inverse of plannedCapacity.
func capacityWithLog(plannedCapacity, logGrowth int64) int64 {
	return plannedCapacity + min(logGrowth, plannedCapacity)
}

// spare returns how many planned bytes may be added.
func (d disk) spare() int64 {
	if d.capacity == 0 {
		return math.MaxInt64
	}
	return diskspace.Spare(d.plannedCapacity(), d.used.planned())
}

// fits is the rule for room.
func (d disk) fits(f footprint) bool {
	const tinyShare = 256
	tiny := f.planned() <= min(diskspace.TinyReplica, max(d.capacity-d.used.bytes, 0)/tinyShare)
	return tiny || f.planned() <= d.spare()
}

// fitsToday is fits if nothing were to grow.
func (d disk) fitsToday(f footprint) bool {
	d.used.growth = 0
	d.logGrowth = 0
	return d.fits(footprint{bytes: f.bytes})
}

// holds reports whether the node has room for a replica with so many partitions.
func (n *node) holds(partitions int, f footprint) bool {
	return n.disk.fits(f) && partitions <= n.vacancies()
}

// accepts is holds for a replica that a raft group needs, or that an operator asks for. Growth is then no obstacle
// for a node that stays the emptiest, because the others would stop the writes first. So a node that has its
// share free can be replaced by one of the same size.
func (w *world) accepts(n *node, partitions int, f footprint) bool {
	return partitions <= n.vacancies() && w.acceptsBytes(n, f)
}

func (w *world) acceptsBytes(n *node, f footprint) bool {
	return n.disk.fits(f) || n.disk.fitsToday(f) && w.staysEmptiest(n, f)
}

func (w *world) staysEmptiest(n *node, f footprint) bool {
	planned := n.disk.used.plus(f).planned()
	peers := 0
	for _, peer := range w.takers {
		if peer == n || peer.disk.capacity == 0 || peer.replicas == 0 {
			continue
		}
		capacity := n.disk.plannedCapacity()
		if planned <= peer.disk.used.planned() {
			capacity += capacity / 16 // equal disks report capacities that differ a little
		}
		if float64(planned)/float64(capacity) > float64(peer.disk.used.planned())/float64(peer.disk.plannedCapacity()) {
			return false
		}
		peers++
	}
	return peers > 0
}

// lackOfRoom gives the figures of a node whose disk does not take a replica.
func (n *node) lackOfRoom(f footprint) string {
	return fmt.Sprintf("node %d has room for %s of new replicas, and this one takes %s with its expected growth",
		n.id, roughly(max(n.disk.spare(), 0)), roughly(f.planned()))
}

// roughly formats bytes with two digits, so that a reason does not change with each report.
func roughly(bytes int64) string { return health.Size(cluster.Round(bytes)) }

// An outlook says which limits of retention a raft group is planned to reach. Limits that the disks could not
// hold anyway are no plan, and reserving room for them would only prevent all repairs.
type outlook int

const (
	noLimits   outlook = iota // each partition grows by at most diskspace.AssumedGrowth
	nearLimits                // those that have reached an eighth of their limit grow to it
	allLimits
	outlooks
)

// growths has a figure for each outlook.
type growths [outlooks]int64

func (g *growths) add(other growths) {
	for o := range g {
		g[o] += other[o]
	}
}

func (p *partition) growths() growths {
	bounded := min(p.growth, diskspace.AssumedGrowth(p.bytes))
	if p.growth > 7*p.bytes {
		return growths{noLimits: bounded, nearLimits: bounded, allLimits: p.growth}
	}
	return growths{noLimits: bounded, nearLimits: p.growth, allLimits: p.growth}
}

func (g *raftGroup) footprint() footprint {
	return footprint{bytes: g.bytes, growth: g.growths[g.outlook]}
}

// footprintOf returns the footprint of some of the raft group's partitions.
func (g *raftGroup) footprintOf(partitions ...*partition) (sum footprint) {
	for _, p := range partitions {
		sum = sum.plus(footprint{bytes: p.bytes, growth: p.growths()[g.outlook]})
	}
	return sum
}

// portion returns the footprint of so many of the raft group's bytes, with their part of its growth.
func (g *raftGroup) portion(bytes int64) footprint {
	f := g.footprint()
	if bytes < f.bytes {
		f.growth = int64(float64(f.growth) * float64(bytes) / float64(f.bytes))
		f.bytes = bytes
	}
	return f
}

// measureDisks sets the nodes' disks and the raft groups' outlooks.
func (w *world) measureDisks() {
	for _, g := range w.groups {
		for i, n := range g.nodes {
			if !n.has(g.Replicas[i]) {
				continue
			}
			n.disk.used.bytes += g.bytes
			n.disk.demand.add(g.growths)
			if g.isNew(g.Replicas[i]) {
				n.disk.arriving += g.bytes
			}
		}
		for _, r := range g.Former {
			if !g.settled() && !g.Has(r.ID) && w.live(r) {
				w.nodes[r.Node].disk.used.bytes += g.bytes
			}
		}
	}
	for _, n := range w.order {
		n.disk.takeReport(w.view.Nodes[n.id])
		n.bears = n.disk.bears()
	}
	for _, g := range w.groups {
		g.outlook = g.borneByMajority()
		for i, n := range g.nodes {
			if n.has(g.Replicas[i]) {
				n.disk.used.growth += g.growths[g.outlook]
			}
		}
	}
}

// takeReport completes a disk whose used bytes are those of the placements. A move changes a node's room at once,
// but not its capacity, so an old report cannot offer the same room twice.
func (d *disk) takeReport(reg cluster.Node) {
	d.staged = max(reg.Staged, 0)
	switch {
	case reg.Room <= 0:
	case reg.Capacity <= 0: // an older node
		d.capacity = reg.Room + d.used.bytes - d.arriving
	default:
		d.capacity = reg.Capacity
		d.used.bytes = max(d.used.bytes, reg.Capacity-reg.Room)
		d.logGrowth = max(reg.WALGrowth, 0)
	}
}

// bears returns the furthest outlook that the disk roughly holds. Forecasts are a little high, so it is lenient.
func (d disk) bears() outlook {
	o := allLimits
	for o > noLimits && d.capacity > 0 && d.used.bytes+d.demand[o] > d.capacity+d.capacity/4 {
		o--
	}
	return o
}

// borneByMajority returns the furthest outlook up to which the raft group could be written.
func (g *raftGroup) borneByMajority() outlook {
	var bearers [outlooks]int
	for _, n := range g.nodes {
		for o := range n.bears + 1 {
			if n.up {
				bearers[o]++
			}
		}
	}
	o := allLimits
	for o > noLimits && 2*bearers[o] <= len(g.nodes) {
		o--
	}
	return o
}

// isPaused reports whether a new replica's node has paused its transfer for lack of room.
func (g *raftGroup) isPaused(index int) bool {
	r := g.Replicas[index]
	return g.isNew(r) && slices.Contains(g.nodes[index].paused, r.ID)
}

// firstPaused returns the index of a paused replica, or -1.
func (g *raftGroup) firstPaused() int {
	for i := range g.nodes {
		if g.isPaused(i) {
			return i
		}
	}
	return -1
}
