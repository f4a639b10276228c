//go:build system

package system

import (
	"bufio"
	"context"
	encoding "encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
)

var exceedBudgets = flag.Bool("budgets", false, "run TestBudgets, which takes minutes")

const (
	budgetsMemory   = 1 << 30
	floodPartitions = 100
)

// A budgetFlood is an endless series of requests that each need more of a budget.
type budgetFlood struct {
	name, budget string
	window       int // requests in flight
	request      func(i int) kmsg.Request
}

var budgetFloods = []budgetFlood{
	{"long-groups", "groups", 64, func(i int) kmsg.Request { return floodCommit(floodName(i, 30000), 1, "") }},
	{"short-groups", "groups", 500, func(i int) kmsg.Request { return floodCommit(floodName(i, 12), 1, "") }},
	{"offsets", "groups", 4, func(i int) kmsg.Request { return floodCommit(floodName(i, 12), floodPartitions, floodName(i, 4000)) }},
	{"members", "groups", 16, func(i int) kmsg.Request {
		return &kmsg.JoinGroupRequest{Version: 3, Group: floodName(i, 12), SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 1_800_000,
			ProtocolType: "flood", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, 100_000)}}}
	}},
	{"long-ids", "transactions", 64, func(i int) kmsg.Request { return floodInit(floodName(i, 30000)) }},
	{"short-ids", "transactions", 500, func(i int) kmsg.Request { return floodInit(floodName(i, 12)) }},
	{"producers", "producers", 100, floodProduce},
	{"quotas", "metadata", 8, func(i int) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new(floodName(i, 1000))}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
		}}}
	}},
}

// TestBudgets offers a node ten times what each budget takes, and then fills all of them at once.
// The node must stay within its memory limit, serve an existing application, and restart.
func TestBudgets(t *testing.T) {
	if !*exceedBudgets {
		t.Skip("make test-budgets runs this test")
	}
	run := func(name string, offer func(c *cluster)) {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1, steadyLease, fmt.Sprint("--memory-limit=", budgetsMemory), "--group-initial-rebalance-delay=1ms")
			c.create("flood", floodPartitions)
			c.create("app", 1)
			c.runApplication()
			offer(c)
			c.runApplication()
			c.checkPeak("after the flood")
			c.Node(1).MustKill()
			c.Restart(1)
			c.runApplication()
			c.checkPeak("after a restart")
		})
	}
	for _, f := range budgetFloods {
		run(f.name, func(c *cluster) { f.offer(c, 10) })
	}
	run("connections", func(c *cluster) { c.floodConnections(100_000) })
	run("together", func(c *cluster) {
		for _, f := range budgetFloods {
			if strings.HasPrefix(f.name, "short") || f.budget == "producers" || f.budget == "metadata" {
				f.offer(c, 1)
			}
		}
		c.floodConnections(11_000)
	})
}

// offer sends so many times the requests that came before the first refusal.
func (f budgetFlood) offer(c *cluster, times int) {
	nc, err := net.Dial("tcp", c.Kafka[0])
	if err != nil {
		c.t.Fatal(err)
	}
	defer nc.Close()
	in, sent, fitted := bufio.NewReader(nc), 0, 0
	for fitted == 0 || sent < times*fitted {
		var frames []byte
		var req kmsg.Request
		for range f.window {
			sent++
			req = f.request(sent)
			frames = append(frames, new(kmsg.RequestFormatter).AppendRequest(nil, req, 0)...)
		}
		_ = nc.SetDeadline(time.Now().Add(time.Minute)) // Write fails too
		if _, err := nc.Write(frames); err != nil {
			c.t.Fatal(err)
		}
		for range f.window {
			switch err := readFloodResponse(in, req.ResponseKind()); {
			case err == nil, kerr.IsRetriable(err):
			case err != kerr.PolicyViolation && err != kerr.InvalidCommitOffsetSize && err != kerr.GroupMaxSizeReached:
				c.t.Fatal(err)
			case fitted == 0:
				fitted = sent
			}
		}
		if fitted == 0 && rss(c.t, c.Node(1).PID()) > budgetsMemory {
			c.t.Fatalf("the node exceeds its memory limit, and has refused none of %d requests", sent)
		}
	}
	metric := func(name string) int64 {
		return gauge(c.t, c, regexp.QuoteMeta(fmt.Sprintf("raftsman_budget_%s{budget=%q}", name, f.budget)))
	}
	c.t.Logf("%s: %d of %d requests fitted; %d of %d MiB in use; %d refusals",
		f.name, fitted, sent, metric("used_bytes")>>20, metric("limit_bytes")>>20, metric("refusals_total"))
}

// readFloodResponse returns the error of a response's first item.
func readFloodResponse(in io.Reader, resp kmsg.Response) error {
	var size uint32
	if err := encoding.Read(in, encoding.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(in, frame); err != nil {
		return err
	}
	if err := resp.ReadFrom(frame[4:]); err != nil {
		return err
	}
	var code int16
	switch r := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.JoinGroupResponse:
		code = r.ErrorCode
	case *kmsg.InitProducerIDResponse:
		code = r.ErrorCode
	case *kmsg.ProduceResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.AlterClientQuotasResponse:
		code = r.Entries[0].ErrorCode
	}
	return kerr.ErrorForCode(code)
}

func floodName(i, length int) string { return fmt.Sprintf("%-10d", i) + strings.Repeat(" ", length-10) }

func floodCommit(group string, partitions int32, metadata string) kmsg.Request {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "flood"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Metadata: &metadata})
	}
	return &kmsg.OffsetCommitRequest{Version: 5, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
}

func floodInit(id string) kmsg.Request {
	return &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60_000}
}

// floodProduce is a new producer's first batch for every partition.
func floodProduce(i int) kmsg.Request {
	var b record.Builder
	b.Add(time.Now().UnixMilli(), nil, []byte("v"))
	batch := b.Batch()
	encoding.BigEndian.PutUint64(batch[43:], 1<<40+uint64(i))
	clear(batch[51:57]) // epoch and sequence
	encoding.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	topic := kmsg.ProduceRequestTopic{Topic: "flood"}
	for p := range int32(floodPartitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}}
}

// floodConnections opens connections that stall in a Produce request. It keeps the newest open,
// more than the node has places for.
func (c *cluster) floodConnections(count int) {
	open := make([]net.Conn, 11_000)
	for i := range count {
		if old := open[i%len(open)]; old != nil {
			old.Close()
		}
		nc, err := net.Dial("tcp", c.Kafka[0])
		if err != nil {
			continue // refused
		}
		_ = nc.(*net.TCPConn).SetLinger(0) // frees its port at once
		c.t.Cleanup(func() { nc.Close() })
		open[i%len(open)] = nc
		_, _ = nc.Write([]byte{0, 0x10, 0, 0, 0, 0, 0, 9}) // it may be refused
	}
	c.t.Logf("%d connections were offered; %d MiB in use", count, gauge(c.t, c, `raftsman_budget_used_bytes\{budget="connections"\}`)>>20)
}

// runApplication starts a client with a fixed group and transactional id, which commits a record,
// reads it and commits its offset. Then it lists all groups and ids, which needs them loaded.
func (c *cluster) runApplication() {
	c.t.Helper()
	must := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Kafka...), kgo.TransactionalID("app"), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("app"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(err)
	defer client.Close()
	waitFor(c.t, "a connection", 30*time.Second, func() bool { return client.Ping(ctx) == nil })
	must(client.BeginTransaction())
	must(client.ProduceSync(ctx, &kgo.Record{Topic: "app", Value: make([]byte, 500_000)}).FirstErr())
	must(client.EndTransaction(ctx, kgo.TryCommit))
	fetches := client.PollFetches(ctx)
	must(fetches.Err())
	must(client.CommitRecords(ctx, fetches.Records()...))
	waitFor(c.t, "all groups and ids", time.Minute, func() bool {
		groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, client)
		ids, idsErr := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, client)
		return err == nil && idsErr == nil && groups.ErrorCode == 0 && ids.ErrorCode == 0
	})
}

func (c *cluster) checkPeak(when string) {
	peak := peakRSS(c.t, c.Node(1).PID())
	c.t.Logf("peak RSS %s: %d MiB", when, peak>>20)
	if peak > budgetsMemory {
		c.t.Error("that is above the memory limit")
	}
}

func peakRSS(t *testing.T, pid int) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		t.Fatal(err)
	}
	return kib << 10
}
