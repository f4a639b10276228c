package preflight

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// TestCommandsOfMirrors in internal/cli runs Check against a cluster. These tests cover what raftsman
// cannot have as a source.

func withRooms(rooms ...int64) *inspection {
	v := &cluster.View{Nodes: map[int32]cluster.Node{}}
	for i, room := range rooms {
		v.Nodes[int32(i+1)] = cluster.Node{Room: room, MaxReplicas: 10}
	}
	return &inspection{Target: Target{View: v, LargestBatch: 1000}}
}

func (in *inspection) want(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, f := range in.findings {
		got = append(got, string(f.Severity)+" "+f.Code)
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("got %+v, want %q", in.findings, want)
	}
}

func TestPlan(t *testing.T) {
	f := func(in *inspection, m cluster.Mirror, of topic, want string) report.Preflight {
		t.Helper()
		in.mirror, in.topics = m, []*topic{&of}
		p := in.plan()
		in.want(t, want)
		return p
	}
	plain, small := cluster.Mirror{}, topic{partitions: 10, bytes: new(int64(100))}
	if p := f(withRooms(100, 100, 150), plain, small, ""); *p.NeededBytes != 300 || *p.FreeBytes != 350 || *p.FreeReplicas != 30 {
		t.Errorf("%d bytes needed, %d free, %d free replicas", *p.NeededBytes, *p.FreeBytes, *p.FreeReplicas)
	}
	if p := f(withRooms(1, 0), plain, topic{partitions: 1}, ""); p.NeededBytes != nil || p.FreeBytes != nil {
		t.Errorf("unknown figures have values: %+v", p)
	}
	f(withRooms(9000, 9000, 99), plain, small, "error disk-space")
	f(withRooms(99), cluster.Mirror{Config: map[string]string{tiered: "true"}}, small, "warning disk-space")
	f(withRooms(100), cluster.Mirror{ReplicationFactor: 3}, small, "error too-few-nodes")
	f(withRooms(100), plain, topic{partitions: 11}, "error partition-capacity")
	table := topic{partitions: 1, bytes: new(int64(100 << 30)), config: map[string]string{"cleanup.policy": "compact,delete", "delete.retention.ms": "86400000"}}
	f(withRooms(1<<40), plain, table, "")
	f(withRooms(1<<40), cluster.Mirror{Rate: 1 << 20}, table, "warning short-delete-retention")
	table.bytes = nil
	f(withRooms(1), plain, table, "")
	table.config = map[string]string{"cleanup.policy": "delete", "delete.retention.ms": "1"}
	f(withRooms(1), plain, table, "")
	table.config = map[string]string{"cleanup.policy": "compact"}
	f(withRooms(1), plain, table, "")
	f(withRooms(0, 1), plain, small, "")
}

func TestFirstBatch(t *testing.T) {
	f := func(data []byte, end int64, checked bool, want string) {
		t.Helper()
		s := sample{inspection: withRooms()}
		for index := range int32(2) {
			if s.judge(logStart{topic: &topic{name: "t"}, index: index, offset: 5}, kmsg.FetchResponseTopicPartition{RecordBatches: data, HighWatermark: end}) != checked {
				t.Errorf("checked is not %t", checked)
			}
		}
		s.want(t, want)
	}
	batch := func(size int32) []byte { return (&kmsg.RecordBatch{Length: size - 12, Magic: 2}).AppendTo(nil) }
	f(nil, 5, true, "")
	f(batch(1000)[:16], 6, false, "")
	f(batch(1000)[:17], 6, true, "")
	f(batch(1001), 6, true, "error batch-too-large")
	f((&kmsg.MessageV1{MessageSize: 22, Magic: 1}).AppendTo(nil), 6, true, "error old-message-format")
}

func TestSettings(t *testing.T) {
	in := withRooms()
	in.selectTopics([]source.Topic{
		{Name: "fits", Config: map[string]string{"max.message.bytes": "1000"}},
		{Name: "large", Config: map[string]string{"max.message.bytes": "1001"}},
		{Name: "denied", Err: kerr.TopicAuthorizationFailed},
		{Name: "cold", Skipped: map[string]string{tiered: "true"}},
	})
	in.want(t, "warning batch-limit, error topic-unreadable, warning source-tiered")
}
