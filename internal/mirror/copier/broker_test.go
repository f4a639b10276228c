package copier_test

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/record"
)

// sourceLog is the only partition of a broker. Tests change it in ways that take a real cluster a disaster.
type sourceLog struct {
	clusterID   string
	topicID     [16]byte // zero if the topic is deleted
	config      map[string]string
	epoch       int32
	start, end  int64
	unsettled   int64 // how far the high watermark is below the end
	batches     []record.Batch
	withheld    bool  // fetches get no records
	crowded     bool  // the same, and probes are throttled: the partition waits for its turn
	servedBelow int64 // fetches below this offset are not crowded out
	localStart  int64
	listError   int16 // the error code of ListOffsets
	epochError  int16 // the error code of OffsetForLeaderEpoch
	connection  int   // raising it breaks all connections
	fetches     int
	immediate   int // fetches that ask not to wait
}

// add appends one batch.
func (l *sourceLog) add(values ...string) record.Batch {
	var builder record.Builder
	for _, v := range values {
		builder.Add(1, []byte("key"), []byte(v))
	}
	b := builder.Batch()
	b.SetBaseOffset(l.end)
	b.SetLeaderEpoch(l.epoch)
	l.batches, l.end = append(l.batches, b), b.LastOffset()+1
	return b
}

func (l *sourceLog) truncate(end int64) {
	l.batches, l.end = slices.DeleteFunc(l.batches, func(b record.Batch) bool { return b.BaseOffset() >= end }), end
}

// broker responds as Kafka does to the requests that read. Any other request fails the test.
type broker struct {
	t     *testing.T
	topic string
	addr  *net.TCPAddr
	mu    sync.Mutex
	log   sourceLog
}

func startBroker(t *testing.T, topic string) *broker {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &broker{t: t, topic: topic, addr: ln.Addr().(*net.TCPAddr), log: sourceLog{clusterID: "source", topicID: [16]byte{1}, epoch: 3}}
	var wg sync.WaitGroup
	t.Cleanup(func() { ln.Close(); wg.Wait() })
	wg.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			wg.Go(func() { <-t.Context().Done(); conn.Close() })
			wg.Go(func() { b.serve(conn); conn.Close() })
		}
	})
	return b
}

func (b *broker) change(do func(*sourceLog)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do(&b.log)
}

func (b *broker) serve(conn net.Conn) {
	be, generation := binary.BigEndian, 0
	b.change(func(l *sourceLog) { generation = l.connection })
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
			b.t.Error(err)
		}
		if req.Key() == kmsg.Fetch.Int16() {
			time.Sleep(50 * time.Millisecond) // a short poll
		}
		broken := false
		b.change(func(l *sourceLog) { out, broken = b.respond(req).AppendTo(out), l.connection != generation })
		if be.PutUint32(out, uint32(len(out)-4)); broken {
			return
		}
		_, _ = conn.Write(out) // the next read fails too
	}
}

func (b *broker) respond(request kmsg.Request) kmsg.Response {
	l, response := &b.log, request.ResponseKind()
	switch resp := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key := range int16(60) {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: kmsg.RequestForKey(key).MaxVersion()})
		}
	case *kmsg.MetadataResponse:
		b.describe(request.(*kmsg.MetadataRequest), resp)
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: b.topic}}
		for name, value := range l.config {
			resp.Resources[0].Configs = append(resp.Resources[0].Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
		}
	case *kmsg.ListOffsetsResponse:
		offset := map[int64]int64{-1: l.end - l.unsettled, -2: l.start, -4: l.localStart}[request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp]
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: b.topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset, ErrorCode: l.listError}}}}
	case *kmsg.OffsetForLeaderEpochResponse:
		end := l.epochEnd(request.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: b.topic, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{end}}}
	case *kmsg.FetchResponse:
		if request.(*kmsg.FetchRequest).MinBytes == 0 {
			l.immediate++
		}
		if l.crowded && request.(*kmsg.FetchRequest).MaxBytes == 1 {
			resp.ThrottleMillis = 1
			break
		}
		for _, t := range request.(*kmsg.FetchRequest).Topics {
			resp.Topics = []kmsg.FetchResponseTopic{{TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{l.read(t.TopicID, t.Partitions[len(t.Partitions)-1])}}}
		}
	case *kmsg.ListGroupsResponse, *kmsg.DescribeLogDirsResponse:
	default:
		b.t.Errorf("the mirror sent %s to its source", kmsg.NameForKey(request.Key()))
	}
	return response
}

func (b *broker) describe(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if req.AllowAutoTopicCreation {
		b.t.Error("the mirror lets its source create topics")
	}
	resp.ClusterID, resp.ControllerID = &b.log.clusterID, 0
	resp.Brokers = []kmsg.MetadataResponseBroker{{Host: b.addr.IP.String(), Port: int32(b.addr.Port)}}
	if b.log.topicID != [16]byte{} {
		partitions := []kmsg.MetadataResponseTopicPartition{{LeaderEpoch: b.log.epoch, Replicas: []int32{0}, ISR: []int32{0}}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: &b.topic, TopicID: b.log.topicID, Partitions: partitions}}
	} else if len(req.Topics) > 0 {
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: &b.topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}}
	}
}

func (l *sourceLog) epochEnd(epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	found := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: epoch, EndOffset: l.end, ErrorCode: l.epochError}
	for _, b := range l.batches {
		if b.LeaderEpoch() > epoch {
			found.EndOffset = b.BaseOffset()
			break
		}
		found.LeaderEpoch = b.LeaderEpoch()
	}
	return found
}

func (l *sourceLog) read(topicID [16]byte, req kmsg.FetchRequestTopicPartition) kmsg.FetchResponseTopicPartition {
	p := kmsg.FetchResponseTopicPartition{HighWatermark: l.end - l.unsettled, LogStartOffset: l.start}
	switch l.fetches++; {
	case topicID != l.topicID:
		p.ErrorCode = kerr.UnknownTopicID.Code
	case req.CurrentLeaderEpoch >= 0 && req.CurrentLeaderEpoch != l.epoch:
		p.ErrorCode = kerr.FencedLeaderEpoch.Code
	case req.FetchOffset < l.start || req.FetchOffset > l.end:
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	case !l.withheld && (!l.crowded || req.FetchOffset < l.servedBelow):
		limit := int(req.PartitionMaxBytes)
		for _, b := range l.batches {
			if b.LastOffset() >= req.FetchOffset && b.LastOffset() < p.HighWatermark {
				if p.RecordBatches = append(p.RecordBatches, b...); len(p.RecordBatches) == len(b) {
					limit = max(limit, len(b))
				}
			}
		}
		p.RecordBatches = p.RecordBatches[:min(len(p.RecordBatches), limit)]
	}
	return p
}
