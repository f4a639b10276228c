// Package testkafka is a Kafka broker whose responses a test writes.
package testkafka

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Handler completes a response, or returns false to close the connection. The response already says that
// this broker has all APIs, and is the only broker and coordinator of the cluster "source".
type Handler func(kmsg.Request, kmsg.Response) bool

// Listen serves until the test ends, and returns its address. It calls connect for each connection.
func Listen(t testing.TB, connect func() Handler) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { ln.Close(); wg.Wait() })
	wg.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			wg.Go(func() { <-t.Context().Done(); conn.Close() })
			wg.Go(func() { serve(t, conn, ln.Addr().(*net.TCPAddr), connect()); conn.Close() })
		}
	})
	return ln.Addr().String()
}

// Start is like Listen for a broker that responds to every request, one at a time.
func Start(t testing.TB, respond func(kmsg.Request, kmsg.Response)) string {
	var mu sync.Mutex
	return Listen(t, func() Handler {
		return func(req kmsg.Request, resp kmsg.Response) bool {
			mu.Lock()
			defer mu.Unlock()
			respond(req, resp)
			return true
		}
	})
}

// Client calls Start, and returns a client that does not retry.
func Client(t testing.TB, respond func(kmsg.Request, kmsg.Response)) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(Start(t, respond)), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// Topic describes a topic whose partitions the broker leads.
func Topic(name string, id byte, partitions int32) kmsg.MetadataResponseTopic {
	t := kmsg.MetadataResponseTopic{Topic: &name, TopicID: [16]byte{id}}
	for index := range partitions {
		t.Partitions = append(t.Partitions, kmsg.MetadataResponseTopicPartition{Partition: index, Replicas: []int32{0}, ISR: []int32{0}})
	}
	return t
}

// ListOffsets calls find for each partition of a ListOffsets request, and adds the results to its response.
func ListOffsets(req kmsg.Request, resp *kmsg.ListOffsetsResponse, find func(topic string, p kmsg.ListOffsetsRequestTopicPartition) (offset int64, code int16)) {
	for _, asked := range req.(*kmsg.ListOffsetsRequest).Topics {
		t := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			offset, code := find(asked.Topic, p)
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: offset, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, t)
	}
}

func serve(t testing.TB, conn net.Conn, self *net.TCPAddr, handle Handler) {
	be := binary.BigEndian
	for size := int32(0); binary.Read(conn, be, &size) == nil; {
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		req, body, out := kmsg.RequestForKey(int16(be.Uint16(frame))), frame[10+be.Uint16(frame[8:]):], slices.Clone(frame[:8])
		if req.SetVersion(int16(be.Uint16(frame[2:]))); req.IsFlexible() {
			if body = body[1:]; req.Key() != kmsg.ApiVersions.Int16() {
				out = append(out, 0)
			}
		}
		if err := req.ReadFrom(body); err != nil {
			t.Error(err)
		}
		resp := prepare(req, self.IP.String(), int32(self.Port))
		if !handle(req, resp) {
			return
		}
		out = resp.AppendTo(out)
		be.PutUint32(out, uint32(len(out)-4))
		_, _ = conn.Write(out) // the next read fails too
	}
}

func prepare(req kmsg.Request, host string, port int32) kmsg.Response {
	response := req.ResponseKind()
	switch resp := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key := range int16(kmsg.MaxKey + 1) {
			if known := kmsg.RequestForKey(key); known != nil && key != kmsg.GetTelemetrySubscriptions.Int16() {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: known.MaxVersion()})
			}
		}
	case *kmsg.MetadataResponse:
		resp.ClusterID, resp.ControllerID, resp.Brokers = new("source"), 0, []kmsg.MetadataResponseBroker{{Host: host, Port: port}}
	case *kmsg.FindCoordinatorResponse:
		for _, key := range req.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
			resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, Host: host, Port: port})
		}
	}
	return response
}
