package controller

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// shortage is what finds no room on any disk.
type shortage struct {
	partitions int
	footprint
	needs map[int32]need // by the node that would take it if its disk had room
}

// need is one node's part of a shortage.
type need struct {
	planned     int64 // bytes of the replicas that it would take
	overplanned int64 // by how many planned bytes it breaks the rule for room already
	logGrowth   int64
	full        bool // it does not report how far it is below --min-free-disk
}

// shortageOn returns the shortage of replicas that a node is to take.
func shortageOn(n *node, partitions int, f footprint) shortage {
	needed := need{
		planned:     f.planned(),
		overplanned: max(-n.disk.spare(), 0),
		logGrowth:   n.disk.logGrowth,
		full:        n.state == cluster.StateFull,
	}
	return shortage{partitions: partitions, footprint: f, needs: map[int32]need{n.id: needed}}
}

func (s *shortage) add(other shortage) {
	s.partitions += other.partitions
	s.footprint = s.plus(other.footprint)
	if s.needs == nil {
		s.needs = map[int32]need{}
	}
	for id, n := range other.needs {
		n.planned += s.needs[id].planned
		n.overplanned = max(n.overplanned, s.needs[id].overplanned)
		s.needs[id] = n
	}
}

func (s shortage) String() string {
	var needs []string
	for _, id := range slices.Sorted(maps.Keys(s.needs)) {
		needs = append(needs, fmt.Sprintf("%s on node %d%s", roundedUp(s.needs[id].space()), id, s.needs[id].remark()))
	}
	return fmt.Sprintf("about %s of disk space is missing for %s of replicas and their expected growth; unless you add nodes, add %s",
		roundedUp(diskspace.CapacityFor(s.planned())), roughly(s.bytes), strings.Join(needs, ", and "))
}

func (n need) space() int64 {
	return capacityWithLog(diskspace.CapacityFor(n.planned+n.overplanned), n.logGrowth)
}

func (n need) remark() string {
	if n.full {
		return " once it is above --min-free-disk"
	}
	return ""
}

// roundedUp formats bytes with two digits, and never as less, so that adding the space that it names is enough.
func roundedUp(bytes int64) string {
	unit := int64(1)
	for bytes/unit >= 1024 {
		unit *= 1024
	}
	step := float64(unit)
	switch {
	case bytes/unit >= 100:
		step *= 10
	case bytes/unit < 10 && unit > 1:
		step /= 10
	}
	steps := math.Ceil(float64(bytes) / step)
	return health.Size(int64(steps * step))
}
