package rpc_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// isolation reads interleaved transactions from the replicas, from a node without one, and
// through the gateway.
func isolation(t *testing.T, c *testcluster.Cluster) {
	const (
		topic       = "isolated"
		committed   = v1.Isolation_ISOLATION_UNSPECIFIED // the default
		uncommitted = v1.Isolation_ISOLATION_READ_UNCOMMITTED
	)
	ctx, first := t.Context(), dial(t, c.Member(1).Node.HTTPAddr())
	create(t, first, topic, 1)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	producer := func(id string) *kgo.Client {
		return c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic(topic))
	}
	begin := func(p *kgo.Client, value string) {
		must(p.BeginTransaction())
		must(p.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
	}
	offsets := func(cl clients, level v1.Isolation, at *timestamppb.Timestamp) *v1.PartitionOffsets {
		resp, err := cl.ListOffsets(ctx, connect.NewRequest(&v1.ListOffsetsRequest{Topic: topic, Isolation: level, Time: at}))
		must(err)
		return resp.Msg.Partitions[0]
	}
	end := func(p *kgo.Client, how kgo.TransactionEndTry, marker int64) {
		must(p.EndTransaction(ctx, how))
		testwait.True(t, "the marker", func() bool { return offsets(first, uncommitted, nil).End == marker+1 })
	}
	p, q := producer("p"), producer("q")
	begin(p, "0 aborted")
	begin(q, "1")
	end(p, kgo.TryAbort, 2)
	begin(p, "3")
	end(q, kgo.TryCommit, 4)
	end(p, kgo.TryCommit, 5)
	begin(p, "6 aborted")
	late := timestamppb.New(time.Now().Add(time.Hour))
	must(q.BeginTransaction())
	must(q.ProduceSync(ctx, &kgo.Record{Value: []byte("7 open"), Timestamp: late.AsTime()}).FirstErr())
	end(p, kgo.TryAbort, 8)

	doors := map[string]clients{"gateway": dial(t, proxy(t, c.Member(1).Node.HTTPAddr()))}
	for id := int32(1); id <= 4; id++ {
		doors[fmt.Sprint("node ", id)] = dial(t, c.Member(id).Node.HTTPAddr())
	}
	for name, cl := range doors {
		want(t, name, consume(t, cl, &v1.ConsumeRequest{Topic: topic, UntilEnd: true, Isolation: uncommitted}), "0 aborted", "1", "3", "6 aborted", "7 open")
		want(t, name, consume(t, cl, &v1.ConsumeRequest{Topic: topic, UntilEnd: true, Isolation: committed}), "1", "3")
		for _, from := range []*v1.Position{
			{From: &v1.Position_Offset{Offset: 4}}, // only markers and an aborted record follow
			{From: &v1.Position_Edge{Edge: v1.Edge_EDGE_END}},
			{From: &v1.Position_Time{Time: timestamppb.New(late.AsTime().Add(time.Hour))}},
		} {
			testwait.True(t, "a replica that has the last marker", func() bool {
				resp, err := cl.Fetch(ctx, connect.NewRequest(&v1.FetchRequest{Topic: topic, Position: from, Isolation: committed, MaxWait: durationpb.New(0)}))
				if must(err); len(resp.Msg.Records) > 0 || resp.Msg.Next[0] > 7 || resp.Msg.Ends[0] > 7 {
					t.Fatalf("%s, from %v: %v", name, from, resp.Msg)
				}
				return resp.Msg.Next[0] == 7 && resp.Msg.Ends[0] == 7
			})
		}
		soon := timestamppb.New(late.AsTime().Add(-time.Minute))
		if all, stable := offsets(cl, uncommitted, soon), offsets(cl, committed, soon); all.End != 9 || all.GetAtTime() != 7 || stable.End != 7 || stable.AtTime != nil {
			t.Errorf("%s: offsets %v, and committed %v", name, all, stable)
		}
	}
	if status, _, body := post(t, c.Member(1).Node.HTTPAddr(), "RecordService/Fetch", `{"topic":"isolated","isolation":7}`); status != 400 || !strings.Contains(body, "ISOLATION_READ_COMMITTED") {
		t.Errorf("an unknown level: %d %s", status, body)
	}

	stream, err := doors["gateway"].Consume(ctx, connect.NewRequest(&v1.ConsumeRequest{
		Topic: topic, Isolation: v1.Isolation_ISOLATION_READ_COMMITTED, MaxRecords: 1, Position: &v1.Position{From: &v1.Position_Offset{Offset: 7}},
	}))
	must(err)
	defer stream.Close()
	if !stream.Receive() || len(stream.Msg().Records) > 0 {
		t.Fatalf("before the commit: %v, %v", stream.Msg(), stream.Err())
	}
	must(q.EndTransaction(ctx, kgo.TryCommit))
	var got []string
	for stream.Receive() {
		for _, r := range stream.Msg().Records {
			got = append(got, string(r.Value))
		}
	}
	want(t, "after the commit", got, "7 open")
}
