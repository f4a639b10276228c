package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// MirrorProblem is one kind of trouble that a node has with one mirror.
type MirrorProblem struct {
	Why        string   `json:"why"`
	Subject    string   `json:"subject"`              // the mirror, or the topic for MirrorOrphaned
	Detail     string   `json:"detail,omitempty"`     // of the oldest case
	Seconds    int64    `json:"seconds,omitempty"`    // since that began; 0 is unknown
	Offsets    int64    `json:"offsets,omitempty"`    // that are behind, missed or late
	Partitions []string `json:"partitions,omitempty"` // topic/partition
	More       int      `json:"more,omitempty"`       // partitions that are not listed
}

// Values of MirrorProblem.Why. The controller reports the last three, and leaders the others.
const (
	MirrorHalted      = "halted"
	MirrorOrphaned    = "orphaned"
	mirrorAhead       = "ahead"
	MirrorStalled     = "stalled"
	MirrorLagging     = "lagging"
	MirrorMissed      = "missed"
	MirrorUnreachable = "unreachable"
	MirrorIncomplete  = "incomplete"
	MirrorLate        = "late"
)

// MirrorAhead is the problem of a read-only partition whose log has a later generation than its topic.
func MirrorAhead(topic string, generation int64) MirrorProblem {
	return MirrorProblem{Why: mirrorAhead, Subject: topic, Detail: fmt.Sprintf("the log has generation %d", generation)}
}

// mirrorKinds has a template for each MirrorProblem.Why.
var mirrorKinds = []struct {
	why string
	Finding
}{
	{MirrorHalted, Finding{
		Kind: "mirror-halted", Severity: Degraded, What: "mirror $SUBJECT has halted in $PARTITIONS",
		Do: "raftsman mirror status $SUBJECT shows the reasons; unless the source can be repaired, save the records and copy the partitions again with raftsman mirror recopy $SUBJECT --save DIR, " +
			"which empties them first, or keep their records and lose the source's later ones with raftsman mirror promote $SUBJECT --topics TOPIC --force",
	}},
	{MirrorOrphaned, Finding{
		Kind: "mirror-orphaned", Severity: Degraded, What: "topic $SUBJECT belongs to no mirror, but is still read-only in $PARTITIONS",
		Do: `delete the topic, which destroys all its records, or make it writable: run etcdctl get $TOPICS/$SUBJECT, and put the whole value back with "mirror":{"state":"promoted"}`,
	}},
	{mirrorAhead, Finding{
		Kind: "mirror-orphaned", Severity: Degraded, What: "topic $SUBJECT is read-only in $PARTITIONS, after a switch that the metadata of $NODES lacks",
		Do: `check the connection of $NODES to etcd; if etcd was restored from an older copy and this cluster is to be the primary, run etcdctl get $TOPICS/$SUBJECT, ` +
			`and put the whole value back with "mirror":{"state":"promoted","generation":N} for that generation, which gives up the records that only the other cluster has`,
	}},
	{MirrorStalled, Finding{
		Kind: "mirror-stalled", Severity: Degraded, What: "mirror $SUBJECT is stalled with unknown lag in $PARTITIONS",
		Do: "correct that cause on $NODES or at the source; copying resumes automatically",
	}},
	{MirrorUnreachable, Finding{
		Kind: "mirror-source-unreachable", Severity: Degraded, What: "mirror $SUBJECT cannot read its source's topics and groups",
		Do: "check the source, and the network and credentials of $NODES",
	}},
	{MirrorIncomplete, Finding{
		Kind: "mirror-incomplete", Severity: Degraded, What: "mirror $SUBJECT cannot copy everything",
		Do: "raftsman mirror status $SUBJECT shows each cause and its remedy",
	}},
	{MirrorLagging, Finding{
		Kind: "mirror-lagging", Severity: Degraded, What: "mirror $SUBJECT is $OFFSETS behind in $PARTITIONS",
		Do: "if raftsman mirror status $SUBJECT shows that the lag is not falling, check the mirror's --rate, the source's quotas, the network and the disks",
	}},
	{MirrorLate, Finding{
		Kind: "mirror-late-records", Severity: Degraded, What: "the source of mirror $SUBJECT has $OFFSETS that its promoted topics lack",
		Do: "stop the producers at the source, and copy those records if you need them; to make a raftsman source the standby, run raftsman mirror switch $SUBJECT; otherwise, once all topics are promoted, run raftsman mirror delete $SUBJECT, which destroys no records",
	}},
	// The copy equals the source again, so nothing is left to repair.
	{MirrorMissed, Finding{
		Kind: "mirror-missed-offsets", Severity: Info, What: "the source removed $OFFSETS before mirror $SUBJECT could copy them, in $PARTITIONS",
		Do: "consumers here never get those records; keep the source's retention longer than the mirror's lag and outages",
	}},
}

// mirrorProblems makes one finding for each kind and subject, however many nodes report it.
func mirrorProblems(in *Input) (found []Finding) {
	for _, k := range mirrorKinds {
		sums, nodes := map[string]MirrorProblem{}, map[string][]int32{}
		for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
			for _, p := range in.Conditions[id].Mirrors {
				if p.Why == k.why {
					sums[p.Subject], nodes[p.Subject] = sums[p.Subject].Add(p), append(nodes[p.Subject], id)
				}
			}
		}
		for _, subject := range slices.Sorted(maps.Keys(sums)) {
			found = append(found, sums[subject].fill(k.Finding, nodes[subject], in))
		}
	}
	return found
}

// Add merges a problem of the same kind and subject into p, which may be zero. It appends to p.Partitions.
func (p MirrorProblem) Add(o MirrorProblem) MirrorProblem {
	if p.Why == "" || o.Seconds > p.Seconds {
		p.Why, p.Subject, p.Detail, p.Seconds = o.Why, o.Subject, o.Detail, o.Seconds
	}
	p.Offsets, p.Partitions, p.More = p.Offsets+o.Offsets, append(p.Partitions, o.Partitions...), p.More+o.More
	return p
}

func (p MirrorProblem) fill(f Finding, nodes []int32, in *Input) Finding {
	f.Nodes, f.Partitions = nodes, slices.Compact(slices.Sorted(slices.Values(p.Partitions)))
	shown := min(len(f.Partitions), examples)
	partitions := some(f.Partitions[:shown])
	if more := len(f.Partitions) - shown + p.More; more > 0 {
		partitions += fmt.Sprintf(", … %d more", more)
	}
	r := strings.NewReplacer("$SUBJECT", p.Subject, "$PARTITIONS", partitions, "$NODES", named(nodes),
		"$OFFSETS", plural(int(p.Offsets), "offset"), "$TOPICS", in.Base+"topics")
	if f.What, f.Do = r.Replace(f.What), r.Replace(f.Do); p.Detail != "" {
		f.What += ": " + p.Detail
	}
	if p.Seconds > 0 {
		f.Since = new(in.Now.Add(-time.Duration(p.Seconds) * time.Second).UTC().Truncate(time.Second))
	}
	return f
}

func pausedMirrors(in *Input) (found []Finding) {
	for _, name := range slices.Sorted(maps.Keys(in.View.Mirrors)) {
		if m := in.View.Mirrors[name]; m.Paused && !m.Promoted {
			found = append(found, Finding{
				Kind: "mirror-paused", Severity: Degraded, Keys: []string{in.Base + "mirrors/" + name},
				What: fmt.Sprintf("mirror %s is paused, and copies nothing", name),
				Do:   "before the source's retention removes records, run raftsman mirror resume " + name,
			})
		}
	}
	return found
}
