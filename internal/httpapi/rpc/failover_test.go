package rpc_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// A read that was sent to a replica whose gateway takes connections and says
// nothing is answered by another one.
func TestSilentGateway(t *testing.T) {
	t.Parallel()
	hole, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hole.Close() // its backlog takes connections
	c := testcluster.Start(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 2 {
			cfg.HTTPAdvertise = hole.Addr().String()
		}
	})
	first := dial(t, c.Member(1).Node.HTTPAddr())
	created, err := first.CreateTopic(t.Context(), connect.NewRequest(&v1.CreateTopicRequest{Name: "t", Partitions: 9, ReplicationFactor: 2}))
	if err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "all replicas of "+created.Msg.TopicId+" to be in sync", func() bool {
		d, err := first.DescribeTopic(context.Background(), connect.NewRequest(&v1.DescribeTopicRequest{Name: "t"}))
		return err == nil && d.Msg.Topic.Leaderless == 0 && d.Msg.Topic.UnderReplicated == 0
	})
	for range 4 {
		if _, err := first.Fetch(t.Context(), connect.NewRequest(&v1.FetchRequest{Topic: "t", MaxWait: durationpb.New(0)})); err != nil {
			t.Error(err)
		}
	}
}

// A client of a node without replicas writes and reads on while each node with one
// is lost in turn: it sees no error, and every record once and in order. Only when
// its own node goes is it told so.
func TestNodesGoInTurn(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 4, nil)
	first := dial(t, c.Member(1).Node.HTTPAddr())
	create(t, first, "t", 1)
	away := outside(t, first, "t", 4)
	cl := dial(t, c.Member(away).Node.HTTPAddr(), connect.WithGRPC())

	var written, read atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stop, writer, reader := make(chan struct{}), make(chan error, 1), make(chan error, 1)
	go func() {
		partition := int32(0)
		for i := int64(0); ; i++ {
			select {
			case <-stop:
				writer <- nil
				return
			default:
			}
			resp, err := cl.Produce(ctx, connect.NewRequest(&v1.ProduceRequest{Topic: "t", Partition: &partition, Records: []*v1.Record{{Value: fmt.Append(nil, i)}}}))
			if err == nil && resp.Msg.Written[0].Offset != i {
				err = fmt.Errorf("record %d is at offset %d", i, resp.Msg.Written[0].Offset)
			}
			if err != nil {
				writer <- err
				return
			}
			written.Store(i + 1)
		}
	}()
	go func() {
		stream, err := cl.Consume(ctx, connect.NewRequest(&v1.ConsumeRequest{Topic: "t"}))
		if err != nil {
			reader <- err
			return
		}
		for stream.Receive() {
			for _, r := range stream.Msg().Records {
				if n, err := strconv.ParseInt(string(r.Value), 10, 64); err != nil || n != read.Load() || r.Offset != n {
					reader <- fmt.Errorf("read %q at offset %d after %d records, %v", r.Value, r.Offset, read.Load(), err)
					return
				}
				read.Add(1)
			}
		}
		reader <- stream.Err()
	}()
	goesOn := func(what string) {
		t.Helper()
		from := written.Load() + 50
		testwait.True(t, what, func() bool {
			select {
			case err := <-writer:
				t.Fatalf("%s: the writer ended: %v", what, err)
			case err := <-reader:
				t.Fatalf("%s: the reader ended: %v", what, err)
			default:
			}
			return written.Load() >= from && read.Load() >= from
		})
	}
	whole := func() bool {
		d, err := first.DescribeTopic(context.Background(), connect.NewRequest(&v1.DescribeTopicRequest{Name: "t"}))
		return err == nil && d.Msg.Topic.UnderReplicated == 0
	}
	goesOn("records to go through")
	for id := int32(1); id <= 4; id++ {
		if id == away {
			continue
		}
		for other := int32(1); other <= 4; other++ {
			if other != id {
				c.Network.Cut(id, other)
			}
		}
		goesOn(fmt.Sprintf("records to go through without node %d", id))
		for other := int32(1); other <= 4; other++ {
			if other != id {
				c.Network.Heal(id, other)
			}
		}
		testwait.True(t, fmt.Sprintf("node %d to be back", id), whole)
		if id == 2 { // once in order: it closes its ports
			c.Stop(id)
			goesOn(fmt.Sprintf("records to go through without node %d, which was stopped", id))
			c.Restart(id)
			testwait.True(t, fmt.Sprintf("node %d to be back", id), whole)
		}
	}
	close(stop)
	if err := <-writer; err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "everything to be read", func() bool { return read.Load() == written.Load() })
	t.Logf("%d records", written.Load())

	c.Stop(away)
	err := <-reader
	var e *connect.Error
	if !errors.As(err, &e) || e.Code() != connect.CodeUnavailable {
		t.Errorf("the stream of a node that stopped ended with %v", err)
	}
}
