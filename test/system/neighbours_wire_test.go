//go:build system

package system

import (
	"context"
	byteorder "encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A kafkaWire is one Kafka connection. Unlike a client library it hides no error and no closed connection.
type kafkaWire struct {
	net.Conn
	clientID string
}

// dialKafka returns a connection that is closed when ctx ends.
func dialKafka(ctx context.Context, d *net.Dialer, addr, clientID string) (*kafkaWire, error) {
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { nc.Close() })
	return &kafkaWire{Conn: nc, clientID: clientID}, nil
}

// frameOf encodes a request, in the version that it names.
func frameOf(clientID string, req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 1)
}

func (c *kafkaWire) send(req kmsg.Request) error {
	_, err := c.Write(frameOf(c.clientID, req))
	return err
}

// receiveKafka reads the response to a request that was sent.
func receiveKafka[R kmsg.Response](c *kafkaWire, req kmsg.Request) (R, error) {
	resp := req.ResponseKind().(R)
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return resp, err
	}
	frame := make([]byte, byteorder.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return resp, err
	}
	header := 4
	if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		header++ // no tags
	}
	if len(frame) < header {
		return resp, fmt.Errorf("a response of %d bytes", len(frame))
	}
	return resp, resp.ReadFrom(frame[header:])
}

func askKafka[R kmsg.Response](c *kafkaWire, req kmsg.Request) (R, error) {
	if err := c.send(req); err != nil {
		var none R
		return none, err
	}
	return receiveKafka[R](c, req)
}

// hello is what clients send first.
func (c *kafkaWire) hello() error {
	_, err := askKafka[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"})
	return err
}

// metadata returns nil if a topic's first partition has a leader.
func (c *kafkaWire) metadata(topic string) error {
	resp, err := askKafka[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	if err != nil {
		return err
	}
	if code := resp.Topics[0].ErrorCode; code != 0 {
		return kerr.ErrorForCode(code)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (c *kafkaWire) produce(req *kmsg.ProduceRequest) (offset int64, err error) {
	resp, err := askKafka[*kmsg.ProduceResponse](c, req)
	if err != nil {
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

// A batchProducer is what a batch says of its producer.
type batchProducer struct {
	id       int64
	epoch    int16
	sequence int32
}

var noProducer = batchProducer{id: -1, epoch: -1, sequence: -1}

// Offsets in a record batch.
const (
	batchLengthEnd = 12
	batchCRCEnd    = 21
)

// produceOf writes one record with a value of size bytes to partition 0.
func produceOf(topic string, by batchProducer, size int) *kmsg.ProduceRequest {
	record := kmsg.Record{Value: make([]byte, size)}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // a length of 0 takes one byte
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: by.id, ProducerEpoch: by.epoch, FirstSequence: by.sequence, NumRecords: 1, Records: record.AppendTo(nil),
	}
	raw := batch.AppendTo(nil)
	byteorder.BigEndian.PutUint32(raw[batchLengthEnd-4:], uint32(len(raw)-batchLengthEnd))
	byteorder.BigEndian.PutUint32(raw[batchCRCEnd-4:], crc32.Checksum(raw[batchCRCEnd:], crc32.MakeTable(crc32.Castagnoli)))
	partitions := []kmsg.ProduceRequestTopicPartition{{Records: raw}}
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: partitions}}}
}

// fetchOf reads partition 0 without a session, and otherwise with the defaults of Java's consumer.
func fetchOf(topic string, offset int64) *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = 1 << 20
	return &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20, SessionEpoch: -1,
		Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}},
	}
}

// endOfBatches returns the offset after the last whole batch, or 0.
func endOfBatches(batches []byte) (end int64) {
	var b kmsg.RecordBatch
	for len(batches) > 0 && b.ReadFrom(batches) == nil {
		end = b.FirstOffset + int64(b.LastOffsetDelta) + 1
		batches = batches[batchLengthEnd+b.Length:]
	}
	return end
}

// commitOf commits an offset of partition 0 without being a member.
func commitOf(group, topic string, offset int64) *kmsg.OffsetCommitRequest {
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}
	return &kmsg.OffsetCommitRequest{Version: 6, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: partitions}}}
}
