//go:build system

package system

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// The sizes of the resources in these scenarios.
const (
	kafkaPlaces = 100
	kafkaMemory = 16 << 20
)

const neighbourTopic = "bulk"

var (
	fewNodePlaces    = []string{"--max-connection-memory", fmt.Sprint(kafkaPlaces * 32 << 10)}
	fewGatewayPlaces = []string{"--kafka-max-connections", fmt.Sprint(kafkaPlaces)}
	littleMemory     = []string{"--kafka-max-request-memory", fmt.Sprint(kafkaMemory), "--kafka-max-response-memory", fmt.Sprint(kafkaMemory)}
)

func TestNeighboursKafka(t *testing.T) {
	runNeighbours(t,
		deadPartition(),
		neighbourScenario{
			name: "leaked-connections", direct: "kafka-connections", gateway: "gateway-connections",
			nodeFlags: fewNodePlaces, gatewayFlags: fewGatewayPlaces, flood: leakConnections,
		},
		neighbourScenario{name: "leaked-links", gateway: "kafka-connections", nodeFlags: fewNodePlaces, flood: leakConnections},
		neighbourScenario{
			name: "silent-connections", direct: "kafka-newcomers", gateway: "gateway-newcomers",
			nodeFlags: fewNodePlaces, gatewayFlags: fewGatewayPlaces, flood: connectSilently,
		},
		senders("slow-senders", 100),
		senders("silent-senders", 0),
		throttledSenders(),
		readers("slow-readers-of-small-records", 10_000, 2000),
		readers("silent-readers-of-small-records", 10_000, 0),
		readers("slow-readers-of-large-records", 3_000_000, 2000),
		readers("silent-readers-of-large-records", 3_000_000, 0),
		neighbourScenario{
			name: "listings", direct: "kafka-listings", gateway: "gateway-large-messages",
			nodeFlags: littleMemory, gatewayFlags: littleMemory, prepare: createManyGroups, flood: listWithoutReading,
		},
	)
}

// awaitClose discards what arrives until the connection ends.
func awaitClose(c *kafkaWire) { _, _ = io.Copy(io.Discard, c) }

// leakConnections uses each connection once, and forgets it.
func leakConnections(n *neighbour) {
	n.kafkaCrowd(2*kafkaPlaces, false, func(_ context.Context, c *kafkaWire) {
		if c.hello() == nil && c.metadata(tenantTopic) == nil {
			awaitClose(c)
		}
	})
}

// connectSilently fills the port, and then comes with connections that never say whose they are.
func connectSilently(n *neighbour) {
	leakConnections(n)
	n.kafkaCrowd(3*kafkaPlaces, false, func(_ context.Context, c *kafkaWire) { awaitClose(c) })
}

// produceWorkers is how many of the neighbour's workers produce, if it has one address.
const produceWorkers = 32

// produceFrame is a worker's share of twice the request memory: 1 MB on one address, and less on many.
func produceFrame(n *neighbour) (*kmsg.ProduceRequest, []byte) {
	req := produceOf(neighbourTopic, noProducer, 2*kafkaMemory/max(produceWorkers, n.addresses))
	return req, frameOf(n.id, req)
}

const slowTick = 100 * time.Millisecond

// senders send most of a request at once, and then some bytes at each tick.
func senders(name string, bytesPerTick int) neighbourScenario {
	flood := func(n *neighbour) {
		_, frame := produceFrame(n)
		n.kafkaCrowd(produceWorkers, false, func(ctx context.Context, c *kafkaWire) {
			rest := bytes.NewReader(frame)
			_, err := io.CopyN(c, rest, int64(len(frame))*7/8)
			for err == nil && bytesPerTick > 0 && linger(ctx, slowTick) {
				_, err = io.CopyN(c, rest, int64(bytesPerTick))
			}
			awaitClose(c)
		})
	}
	return neighbourScenario{
		name: name, direct: "kafka-requests", gateway: "gateway-requests", nodeFlags: littleMemory, gatewayFlags: littleMemory,
		prepare: func(s *neighbourStage) { s.createTopic(neighbourTopic, 1) }, flood: flood,
	}
}

// produceAhead keeps each worker one request ahead of its responses, whatever they say.
func produceAhead(n *neighbour, responded func(*kmsg.ProduceResponse)) {
	req, frame := produceFrame(n)
	n.kafkaCrowd(produceWorkers, false, func(ctx context.Context, c *kafkaWire) {
		_, err := c.Write(frame)
		for err == nil {
			if _, err = c.Write(frame); err != nil {
				return
			}
			var resp *kmsg.ProduceResponse
			resp, err = receiveKafka[*kmsg.ProduceResponse](c, req)
			if err == nil {
				responded(resp)
				linger(ctx, slowTick)
			}
		}
	})
}

// throttledSenders ignore their delays. A throttled connection holds no memory, so the proof is in the delays.
func throttledSenders() neighbourScenario {
	var throttled atomic.Pointer[neighbour]
	flood := func(n *neighbour) {
		if out, err := n.stage.raftsman("quota", "set", "--client-id", n.id, "--producer-byte-rate", "10KiB"); err != nil {
			n.t.Fatalf("quota set: %v\n%s", err, out)
		}
		produceAhead(n, func(resp *kmsg.ProduceResponse) {
			if time.Duration(resp.ThrottleMillis)*time.Millisecond > 2*tenantSlack {
				throttled.Store(n)
			}
		})
	}
	full := func(n *neighbour) error {
		if throttled.Load() != n {
			return errors.New("no response had a long delay")
		}
		return nil
	}
	return neighbourScenario{
		name: "throttled-senders", direct: "kafka-requests", gateway: "gateway-requests", nodeFlags: littleMemory, gatewayFlags: littleMemory,
		prepare: func(s *neighbourStage) { s.createTopic(neighbourTopic, 1) }, flood: flood, full: full,
	}
}

// deadPartition has producers write to a partition that has lost its majority. A gateway keeps their batches
// for the next leader. A node refuses them, so there the proof is that it has refused twice its memory.
func deadPartition() neighbourScenario {
	var refused atomic.Int64
	prepare := func(s *neighbourStage) {
		s.createTopic(neighbourTopic, 1, 3)
		s.Node(3).MustKill()
	}
	flood := func(n *neighbour) {
		refused.Store(0)
		produceAhead(n, func(resp *kmsg.ProduceResponse) {
			if resp.Topics[0].Partitions[0].ErrorCode != 0 {
				refused.Add(1)
			}
		})
	}
	full := func(n *neighbour) error {
		if n.neighbourRoute == n.stage.direct && refused.Load() >= int64(max(produceWorkers, n.addresses)) {
			return nil
		}
		return n.poolIsFull()
	}
	return neighbourScenario{
		name: "dead-partition", direct: "kafka-requests", gateway: "gateway-requests", nodes: 3,
		nodeFlags: littleMemory, gatewayFlags: littleMemory, prepare: prepare, flood: flood, full: full,
	}
}

// readSlowly sends a request several times, and then reads some bytes at each tick.
func readSlowly(n *neighbour, workers int, req kmsg.Request, bytesPerTick int) {
	const pipelined = 8
	frames := bytes.Repeat(frameOf(n.id, req), pipelined)
	n.kafkaCrowd(workers, true, func(ctx context.Context, c *kafkaWire) {
		_, err := c.Write(frames)
		for err == nil && linger(ctx, slowTick) {
			_, err = io.CopyN(io.Discard, c, int64(bytesPerTick))
		}
	})
}

// readers fetch from a topic with 3 MB of records. Each asks for at least 1 MiB.
func readers(name string, recordSize, bytesPerTick int) neighbourScenario {
	prepare := func(s *neighbourStage) {
		s.createTopic(neighbourTopic, 1)
		c := s.operator(s.t.Context())
		defer c.Close()
		req := produceOf(neighbourTopic, noProducer, recordSize)
		for range 3_000_000 / recordSize {
			if _, err := c.produce(req); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	return neighbourScenario{
		name: name, direct: "kafka-responses", gateway: "gateway-responses", nodeFlags: littleMemory, gatewayFlags: littleMemory, prepare: prepare,
		flood: func(n *neighbour) { readSlowly(n, manyAddresses, fetchOf(neighbourTopic, 0), bytesPerTick) },
	}
}

// createManyGroups makes a listing of groups 200 kB long.
func createManyGroups(s *neighbourStage) {
	c := s.operator(s.t.Context())
	defer c.Close()
	for i := range 200 {
		group := fmt.Sprintf("%01000d", i)
		testwait.For(s.t, "a commit", func() error {
			if _, err := askKafka[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{CoordinatorKey: group}); err != nil {
				return err
			}
			resp, err := askKafka[*kmsg.OffsetCommitResponse](c, commitOf(group, tenantTopic, 0))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		})
	}
}

func listWithoutReading(n *neighbour) {
	readSlowly(n, manyAddresses, &kmsg.ListGroupsRequest{Version: 2}, 0)
}
