package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// assumedRate is a cautious guess, in bytes per second, at what a whole mirror copies without --rate.
const assumedRate = 50 << 20

// measure sets the size of each topic of which every partition has a replica that reports one.
func (in *inspection) measure(ctx context.Context) error {
	dirs, err := in.admin.DescribeAllLogDirs(ctx, nil)
	largest := make(map[cluster.TopicPartition]int64)
	dirs.Each(func(dir kadm.DescribedLogDir) {
		dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			tp := cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			largest[tp] = max(largest[tp], p.Size)
		})
	})
	var unknown []string
	for _, t := range in.topics {
		t.bytes = new(int64)
		for index := range int32(t.partitions) {
			size, ok := largest[cluster.TopicPartition{Topic: t.name, Partition: index}]
			if *t.bytes += size; !ok {
				t.bytes, unknown = nil, append(unknown, t.name)
				break
			}
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("no broker reports the size of %s; allow describe on the cluster at the source", some(unknown)))
}

// plus adds figures, of which nil is unknown.
func plus(sum *int64, n int64, known bool) *int64 {
	if sum == nil || !known {
		return nil
	}
	return new(*sum + n)
}

// plan adds up the measured topics, and compares them with the room on the nodes.
func (in *inspection) plan() report.Preflight {
	p := report.Preflight{Feasible: true, SourceBytes: new(int64), FreeBytes: new(int64), FreeReplicas: new(int64)}
	var rooms []int64
	for id, n := range in.View.Nodes {
		if in.View.Wishes[id].State != cluster.WishDecommissioned {
			rooms = append(rooms, n.Room)
			p.FreeBytes = plus(p.FreeBytes, max(n.Room, 0), n.Room != 0)
			p.FreeReplicas = plus(p.FreeReplicas, int64(max(n.MaxReplicas-in.View.Assignments.ReplicasOn(id), 0)), n.MaxReplicas > 0)
		}
	}
	p.ReplicationFactor = cmp.Or(in.mirror.ReplicationFactor, in.DefaultFactor, int16(min(3, len(rooms))))
	for _, t := range in.topics {
		p.Topics = append(p.Topics, report.PlannedTopic{Name: t.name, Partitions: t.partitions, Bytes: t.bytes})
		p.Partitions += t.partitions
		p.SourceBytes = plus(p.SourceBytes, *cmp.Or(t.bytes, new(int64)), t.bytes != nil)
	}
	if int(p.ReplicationFactor) > len(rooms) {
		in.addf(report.Error, "too-few-nodes", "", "the replication factor is %d, and the number of nodes is %d; add nodes, or lower --replication-factor", p.ReplicationFactor, len(rooms))
	}
	if err := in.View.Capacity().TakeUnplaced(in.View).Take(p.Partitions, int(p.ReplicationFactor)); err != nil {
		in.addf(report.Error, "partition-capacity", "", "%v", err)
	}
	if p.SourceBytes != nil {
		p.NeededBytes = new(*p.SourceBytes * int64(p.ReplicationFactor))
		in.checkDisk(p, rooms)
	}
	in.checkTombstones(p.SourceBytes, len(rooms))
	return p
}

func (in *inspection) checkDisk(p report.Preflight, rooms []int64) {
	var usable int64
	for _, room := range rooms {
		usable += min(max(room, 0), *p.SourceBytes) // a node holds at most one replica of a partition
	}
	switch {
	case p.FreeBytes == nil || usable >= *p.NeededBytes || int(p.ReplicationFactor) > len(rooms):
	case strings.EqualFold(in.mirror.Config[tiered], "true"):
		in.addf(report.Warning, "disk-space", "", "the replicas need %s, and the nodes can take %s; the rest must move to tiered storage, so set a short local retention with --config", health.Size(*p.NeededBytes), health.Size(usable))
	default:
		in.addf(report.Error, "disk-space", "", "the replicas need %s, and the nodes can take %s; add disk space, narrow --topics, or use tiered storage", health.Size(*p.NeededBytes), health.Size(usable))
	}
}

// checkTombstones warns if the source may remove tombstones before the first copy reaches them. All
// topics share the rate, so any of them may be the last to finish.
func (in *inspection) checkTombstones(bytes *int64, nodes int) {
	rate := float64(assumedRate)
	if in.mirror.Rate > 0 {
		rate = float64(in.mirror.Rate) * float64(max(nodes, 1))
	}
	safe, estimate := (24 * time.Hour).Seconds(), "the size of the first copy is unknown"
	if bytes != nil {
		takes := min(float64(*bytes)/rate, 1e9)
		safe = max(2*takes, time.Hour.Seconds())
		estimate = fmt.Sprintf("the first copy takes about %s at %s/s", units.Span(time.Duration(takes+1)*time.Second), health.Size(int64(rate)))
	}
	for _, t := range in.topics {
		ms, err := strconv.ParseInt(t.config["delete.retention.ms"], 10, 64)
		if err == nil && strings.Contains(t.config["cleanup.policy"], "compact") && float64(ms)/1000 < safe {
			in.addf(report.Warning, "short-delete-retention", t.name, "delete.retention.ms is %d, and %s; a compacted partition that lags for longer can halt, so raise it at the source to %.0f or more", ms, estimate, safe*1000)
		}
	}
}

// some lists the first few names. It sorts them.
func some(names []string) string {
	const shown = 5
	if slices.Sort(names); len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
