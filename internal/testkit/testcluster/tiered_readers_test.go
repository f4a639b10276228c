package testcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/kafka/proxy"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func readersByRack(cfg *node.Config) {
	cfg.Rack, cfg.ReplicaSelector = fmt.Sprint("rack", cfg.NodeID), node.ReadRack
}

func (s *tiered) recordService(id int32) raftsmanv1connect.RecordServiceClient {
	return raftsmanv1connect.NewRecordServiceClient(http.DefaultClient, "http://"+s.Member(id).Node.HTTPAddr())
}

func positionAt(offset int) *v1.Position {
	return &v1.Position{From: &v1.Position_Offset{Offset: int64(offset)}}
}

// consumerAt returns a consumer of partition 0 that fails instead of resetting its position.
func (s *tiered) consumerAt(topic string, offset int, opts ...kgo.Opt) *kgo.Client {
	at := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(int64(offset))}}
	return s.Client(append(opts, kgo.ConsumePartitions(at), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
}

// wantRest checks that repeated calls of read return partition 0 from an offset to its end.
func (s *tiered) wantRest(topic string, next int, read func(ctx context.Context, topic string, next int) [][]byte) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for next < s.written[topic][0] {
		values := read(ctx, topic, next)
		if len(values) == 0 {
			s.t.Fatalf("%s seems to end at offset %d of %d", topic, next, s.written[topic][0])
		}
		for _, value := range values {
			if !bytes.Equal(value, valueOf(topic, 0, next)) {
				s.t.Fatalf("%s has %.30s in place of record %d", topic, value, next)
			}
			next++
		}
	}
}

func (s *tiered) wantPolled(topic string, next int, consumer *kgo.Client) {
	s.t.Helper()
	s.wantRest(topic, next, func(ctx context.Context, _ string, _ int) (values [][]byte) {
		fetches := consumer.PollFetches(ctx)
		mustSucceed(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, r.Value) })
		return values
	})
}

func (s *tiered) kafkaCommand(args ...string) []byte {
	s.t.Helper()
	var out bytes.Buffer
	mustSucceed(s.t, cli.Execute(s.t.Context(), append(args, "--brokers", s.Brokers()[0]), &out, io.Discard, dial.TCP(0)))
	return out.Bytes()
}

func (s *tiered) startKafkaGateway() string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	mustSucceed(s.t, err)
	seeds := s.Brokers()
	g, err := proxy.New(proxy.Options{
		Listeners: []kafka.Listener{{Name: "gateway", Net: ln, Advertised: ln.Addr().String()}},
		Seeds:     func(context.Context) ([]string, error) { return seeds, nil }, Dial: dial.TCP(0), Logger: s.log,
	})
	mustSucceed(s.t, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := g.Run(s.t.Context()); err != nil {
			s.t.Error("gateway:", err)
		}
	})
	s.t.Cleanup(running.Wait)
	testwait.For(s.t, "the gateway to reach the nodes", g.Ready)
	return ln.Addr().String()
}

// nodeWithout returns the one of four nodes that has no replica of partition 0.
func (s *tiered) nodeWithout(topic string) int32 {
	id := int32(1 + 2 + 3 + 4)
	for _, r := range s.assignment(topic, 0).Replicas {
		id -= r.Node
	}
	return id
}

// TestTieredReaders gives each kind of reader its own topic, so that each meets an empty cache.
func TestTieredReaders(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 4, readersByRack)
	for _, topic := range []string{"kafka", "follower", "gateway", "fetch", "forwarded", "stream", "search", "tail", "consume", "until"} {
		s.createTiered(topic, 1)
		s.writeCold(topic, 2)
	}
	s.store.Set(faulty.Faults{Delay: 50 * time.Millisecond})

	longWait := kgo.FetchMaxWait(5 * time.Minute) // only a download ends such a fetch in time
	s.wantPolled("kafka", 0, s.consumerAt("kafka", 0, longWait))
	s.wantPolled("gateway", 0, s.consumerAt("gateway", 0, longWait, kgo.SeedBrokers(s.startKafkaGateway())))
	leader := s.Cluster.inSync(t, "follower", 3)
	for _, r := range s.assignment("follower", 0).Replicas {
		if r.Node != leader {
			s.wantPolled("follower", 0, s.consumerAt("follower", 0, longWait, kgo.Rack(fmt.Sprint("rack", r.Node))))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	mustSucceed(t, s.consumerAt("follower", 0, longWait, kgo.FetchMinBytes(1<<20)).PollFetches(ctx).Err())

	for topic, id := range map[string]int32{"fetch": s.assignment("fetch", 0).Replicas[0].Node, "forwarded": s.nodeWithout("forwarded")} {
		s.wantRest(topic, 0, func(ctx context.Context, topic string, next int) (values [][]byte) {
			resp, err := s.recordService(id).Fetch(ctx, connect.NewRequest(&v1.FetchRequest{Topic: topic, Position: positionAt(next), MaxWait: durationpb.New(0)}))
			mustSucceed(t, err)
			for _, r := range resp.Msg.Records {
				values = append(values, r.Value)
			}
			return values
		})
	}
	s.wantRest("stream", 0, func(ctx context.Context, topic string, _ int) (values [][]byte) {
		stream, err := s.recordService(s.nodeWithout(topic)).Consume(ctx, connect.NewRequest(&v1.ConsumeRequest{Topic: topic, UntilEnd: true}))
		mustSucceed(t, err)
		defer stream.Close()
		for stream.Receive() {
			for _, r := range stream.Msg().Records {
				values = append(values, r.Value)
			}
		}
		mustSucceed(t, stream.Err())
		return values
	})

	resp, err := http.Post("http://"+s.Member(1).Node.HTTPAddr()+"/api/dashboard/search", "application/json", strings.NewReader(`{"topic":"search"}`))
	mustSucceed(t, err)
	defer resp.Body.Close()
	var event dashboard.SearchEvent
	for events := json.NewDecoder(resp.Body); event.End == ""; {
		mustSucceed(t, events.Decode(&event))
	}
	if event.End != "complete" || int(event.Scanned) != s.written["search"][0] {
		t.Errorf("the console's search ends with %+v", event)
	}
	var tail dashboard.Tail
	testwait.True(t, "the console's latest records", func() bool {
		tail = dashboard.Tail{}
		return board(t, s.Member(1), "records?topic=tail&count=50", &tail) == http.StatusOK && tail.Cut == ""
	})
	if len(tail.Records) != 50 {
		t.Errorf("the console shows %d of the latest 50 records", len(tail.Records))
	}

	// The command takes a second without records as a sign of the end.
	s.store.Set(faulty.Faults{Ops: faulty.Read, Suffix: ".log", Delay: 1200 * time.Millisecond})
	for topic, flags := range map[string][]string{"consume": nil, "until": {"--follow", "--until", fmt.Sprint("@", time.Now().UnixMilli())}} {
		s.wantRest(topic, 0, func(context.Context, string, int) [][]byte {
			return bytes.FieldsFunc(s.kafkaCommand(append([]string{"consume", topic}, flags...)...), func(r rune) bool { return r == '\n' })
		})
	}
}

// TestTieredLag has a record whose timestamp is five hours old, and many that are two hours old.
func TestTieredLag(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("t", 1)
	for i := range 64 {
		age := 2 * time.Hour
		if i == 0 {
			age = 5 * time.Hour
		}
		mustSucceed(t, s.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: valueOf("t", 0, i), Timestamp: time.Now().Add(-age)}).FirstErr())
	}
	s.awaitEvicted("t", 32)
	s.store.Set(faulty.Faults{Ops: faulty.Read, Suffix: ".log", Hang: true})
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	testwait.For(t, "a commit", func() error { return s.admin.CommitAllOffsets(t.Context(), "g", offsets) })
	mustSucceed(t, clientutil.SetShareOffsets(t.Context(), s.client, "queue", offsets))
	hours := func() int64 {
		positions := clientutil.ShareOffsets(t.Context(), s.admin, []string{"queue"})["queue"].Positions(nil, nil)
		clientutil.AddShareReports(t.Context(), s.client, "queue", positions)
		return *positions[0].Queue.OldestAge / time.Hour.Milliseconds()
	}
	testwait.True(t, "the lag in records", func() bool { return s.metric(t, 1, `raftsman_group_lag_records{group="g",topic="t"}`) == 64 })
	if got := s.metric(t, 1, `raftsman_group_lag_seconds{group="g",topic="t"}`); got > 600 {
		t.Errorf("records that were just written have waited for %v s", got)
	}
	if got := hours(); got != 2 {
		t.Errorf("the oldest job is %d hours old without the store, want the lower bound of 2", got)
	}
	s.store.Heal()
	testwait.True(t, "the exact age", func() bool { return hours() == 5 })
}
