package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
)

// Condition is what a node has measured of itself and its links, and tells its peers each second.
type Condition struct {
	Reaches  []int32 `json:"reaches,omitempty"`  // peers that answer it
	Lost     []int32 `json:"lost,omitempty"`     // peers that have not for some seconds
	Impaired []int32 `json:"impaired,omitempty"` // peers that answer pings, while data does not get through
	// FarMS are the round trips to peers that have been slow for some seconds.
	FarMS map[int32]int64 `json:"far_ms,omitempty"`
	// LateMS is how long its process waits for a processor.
	LateMS int64 `json:"late_ms,omitempty"`
	// ClockAheadMS is how far its clock is ahead of the cluster's time, or behind if negative. ClocksApartMS is
	// how far the clocks that it compares differ, if no majority agrees.
	ClockAheadMS  int64 `json:"clock_ahead_ms,omitempty"`
	ClocksApartMS int64 `json:"clocks_apart_ms,omitempty"`
	// WriteMS is what a durable write takes, and BacklogMS for how long more has been queued
	// than the disk takes.
	WriteMS   int64 `json:"write_ms,omitempty"`
	BacklogMS int64 `json:"backlog_ms,omitempty"`
	// StalledPercent is the share of the last seconds in which records waited unusually long for a volume.
	StalledPercent int `json:"stalled_percent,omitempty"`
	// Blocked are some of its replicas that take no records, and MoreBlocked counts the rest.
	Blocked     []Blocked `json:"blocked,omitempty"`
	MoreBlocked int       `json:"more_blocked,omitempty"`
	// OpenTransaction is nil if there is none.
	OpenTransaction *OpenTransaction `json:"open_transaction,omitempty"`
	// Erasure is nil while its write-ahead log keeps --wal-max-age.
	Erasure *LateErasure `json:"erasure,omitempty"`
	// Problems are those on its board.
	Problems []jobs.Problem `json:"problems,omitempty"`
	// Settings is the newest change of a topic's or the brokers' configuration that it knows.
	Settings cluster.Stamp `json:"settings,omitzero"`
	// SettingsOutdated is set while it has missed such a change.
	SettingsOutdated bool `json:"settings_outdated,omitempty"`
	// Served is its cluster.View.ServedStamp.
	Served cluster.Stamp `json:"served,omitzero"`
	// Aside is set while it sends clients away, because it has a problem that a serving peer does not have.
	Aside bool `json:"aside,omitempty"`
	// NotReady is set while it is full, or its /readyz fails for another reason than CutOff or Aside.
	NotReady bool `json:"not_ready,omitempty"`
	// CutOff is set while its Contact is ContactCutOff.
	CutOff bool `json:"cut_off,omitempty"`
	// Space is nil until it has measured its disks.
	Space *Space `json:"space,omitempty"`
	// ScarceSpace is set while its tiered partitions should evict early.
	ScarceSpace bool `json:"scarce_space,omitempty"`
	// Etcd is nil without an embedded etcd.
	Etcd *EtcdMember `json:"etcd,omitempty"`
	// Controller is the one that etcd names, while it reaches etcd.
	Controller int32 `json:"controller,omitempty"`
	// EtcdFaults are the etcd members that it does not use.
	EtcdFaults []EtcdFault `json:"etcd_faults,omitempty"`
	// StoreAccess says whether it can use tiered storage.
	StoreAccess StoreAccess `json:"store_access,omitempty"`
	// StoreTrials are the requests to tiered storage that it compares with its peers.
	StoreTrials []StoreTrial `json:"store_trials,omitempty"`
}

// Blocked is a replica that takes no records.
type Blocked struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"` // -1: all of the topic
	Why       string `json:"why"`
	Detail    string `json:"detail,omitempty"`
}

// Values of Blocked.Why. Only a leader reports the last three.
const (
	BlockedStopped       = "stopped"
	BlockedUnopened      = "unopened"
	BlockedShardUnopened = "shard-unopened"
	BlockedStalled       = "stalled"
	BlockedInSync        = "in-sync"
	BlockedRestoring     = "restoring"
)

// link is a pair of nodes, the lower id first.
type link [2]int32

func linkOf(a, b int32) link { return link{min(a, b), max(a, b)} }

// brokenLinks are those that carry no data.
func (in *Input) brokenLinks() []link {
	return in.faultyLinks(func(_ int32, c Condition) []int32 { return slices.Concat(c.Lost, c.Impaired) })
}

// faultyLinks gathers the links between live nodes of which one end complains.
func (in *Input) faultyLinks(complaints func(id int32, c Condition) []int32) (links []link) {
	for id, c := range in.Conditions {
		for _, peer := range complaints(id, c) {
			if n := in.node(peer); n != nil && n.Alive {
				links = append(links, linkOf(id, peer))
			}
		}
	}
	slices.SortFunc(links, func(a, b link) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	return slices.Compact(links)
}

// blame names the node that all of several links have in common, or else the links.
func blame(links []link) (nodes []int32, where string) {
	ends := make(map[int32]int)
	var names []string
	for _, l := range links {
		ends[l[0]]++
		ends[l[1]]++
		names = append(names, named(l[:]))
	}
	for id, n := range ends {
		if n == len(links) && n > 1 {
			delete(ends, id)
			return []int32{id}, fmt.Sprintf("between node %d and its peers (%s)", id, named(slices.Sorted(maps.Keys(ends))))
		}
	}
	return slices.Sorted(maps.Keys(ends)), "between " + some(names)
}

// links finds faults of the network between nodes that run.
func links(in *Input) (found []Finding) {
	add := func(kind, what, do string, complaints func(int32, Condition) []int32) {
		if faulty := in.faultyLinks(complaints); len(faulty) > 0 {
			nodes, where := blame(faulty)
			found = append(found, Finding{Kind: kind, Severity: Degraded, Nodes: nodes, What: fmt.Sprintf(what, where), Do: do})
		}
	}
	add("link-down", "there is no connection %s, though both ends are running",
		"check routes and firewalls between their peer addresses; the loss of one more node can stop partitions",
		func(id int32, c Condition) []int32 {
			return slices.DeleteFunc(slices.Clone(c.Lost), func(peer int32) bool { return in.starved(peer) || in.starved(id) })
		})
	add("link-impaired", "pings pass %s, but data does not",
		"check the MTU on that path (ping -M do -s 1472 HOST), and firewalls that drop established or new connections",
		func(_ int32, c Condition) []int32 { return c.Impaired })
	var slowest int64
	for _, c := range in.Conditions {
		for _, ms := range c.FarMS {
			slowest = max(slowest, ms)
		}
	}
	add("link-slow", fmt.Sprintf("round trips %%s take up to %d ms", slowest),
		"check that path and its load; every acknowledgement that needs it takes as long",
		func(id int32, c Condition) []int32 {
			return slices.DeleteFunc(slices.Collect(maps.Keys(c.FarMS)), func(peer int32) bool { return in.starved(peer) || in.starved(id) })
		})
	return found
}

const (
	// A node is starved if it waits for a processor starvedMS, or oddMS and oddFactor times as
	// long as most others.
	starvedMS, oddMS, oddFactor = 400, 50, 8
	slowWriteMS                 = 250
	saturatedMS                 = 3000
)

func (in *Input) starved(id int32) bool {
	late := in.Conditions[id].LateMS
	if late < oddMS {
		return false
	}
	quicker := 0
	for _, c := range in.Conditions {
		if c.LateMS*oddFactor <= late {
			quicker++
		}
	}
	return late >= starvedMS || 2*quicker > len(in.Conditions)
}

// overloaded finds nodes that lack processor time or disk speed.
func overloaded(in *Input) (found []Finding) {
	add := func(kind, what, do string, measure func(id int32, c Condition) (ms int64, is bool)) {
		var nodes []int32
		var worst int64
		for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
			if ms, is := measure(id, in.Conditions[id]); is {
				nodes, worst = append(nodes, id), max(worst, ms)
			}
		}
		if len(nodes) > 0 {
			found = append(found, Finding{Kind: kind, Severity: Degraded, Nodes: nodes, What: fmt.Sprintf(what, named(nodes), worst), Do: do})
		}
	}
	add("node-starved", "the process of %s waits for a processor, about %d ms each time",
		"check its CPU limit, steal time and swapping",
		func(id int32, c Condition) (int64, bool) { return c.LateMS, in.starved(id) })
	add("disks-saturated", "on %s producers have offered more than the disk takes for %d ms",
		"raise the volume's throughput, add nodes, or produce less; records are acknowledged late",
		func(_ int32, c Condition) (int64, bool) { return c.BacklogMS, c.BacklogMS >= saturatedMS })
	add("disks-slow", "on %s a durable write takes up to %d ms",
		"check these disks, their throughput limit and what else writes to them (iostat -x 1); records are acknowledged late",
		func(id int32, c Condition) (int64, bool) {
			n := in.node(id)
			return c.WriteMS, c.WriteMS >= slowWriteMS && c.BacklogMS < saturatedMS && (n == nil || n.SlowDiskMS == 0)
		})
	return append(found, limitedVolumes(in, found)...)
}

// limitedPercent is the Condition.StalledPercent from which a volume is what limits a node.
const limitedPercent = 50

// limitedVolumes finds the nodes that mostly wait for a volume, unless a graver finding explains that.
func limitedVolumes(in *Input, graver []Finding) []Finding {
	var nodes []int32
	worst := 0
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		explained := slices.ContainsFunc(graver, func(f Finding) bool { return slices.Contains(f.Nodes, id) })
		if n, percent := in.node(id), in.Conditions[id].StalledPercent; percent >= limitedPercent && !explained && (n == nil || n.SlowDiskMS == 0) {
			nodes, worst = append(nodes, id), max(worst, percent)
		}
	}
	if nodes == nil {
		return nil
	}
	return []Finding{{
		Kind: "volume-limited", Severity: Info, Nodes: nodes,
		What: fmt.Sprintf("on %s the volume is the limit: records wait for slow writes up to %d%% of the time", named(nodes), worst),
		Do:   "compare its writes and bytes per second (iostat -x 1) with its limits; raise those, add a volume with --wal-dir, or add nodes",
	}}
}
