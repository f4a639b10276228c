package testcluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Batch encodes an uncompressed batch of values. change, which may be nil, can alter it
// before its length and checksum are computed.
func Batch(change func(*kmsg.RecordBatch), values ...string) []byte {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(values) - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(len(values)),
	}
	for i, v := range values {
		r := kmsg.Record{OffsetDelta: int32(i), Value: []byte(v)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	if change != nil {
		change(&b)
	}
	b.Length = int32(record.BatchHeaderLen - 12 + len(b.Records))
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// Plant stores batches in the empty partition 0 of a topic as a restore does, without a
// check of their records.
func (c *Cluster) Plant(topic string, batches ...[]byte) {
	c.t.Helper()
	next := int64(0)
	for _, b := range batches {
		record.Batch(b).SetBaseOffset(next)
		next = record.Batch(b).LastOffset() + 1
	}
	for _, step := range []struct{ path, contentType, body string }{
		{"begin", "application/json", fmt.Sprintf(`{"topic":%q,"token":1}`, topic)},
		{"batches?partition=0&token=1&topic=" + topic, httpapi.FillType, string(slices.Concat(batches...))},
		{"end", "application/json", fmt.Sprintf(`{"topic":%q,"token":1,"next":%d}`, topic, next)},
	} {
		testwait.True(c.t, "the leader to take "+step.path, func() bool {
			for _, m := range c.nodes {
				resp, err := http.Post("http://"+m.Node.HTTPAddr()+"/partition/refill/"+step.path, step.contentType, bytes.NewReader([]byte(step.body)))
				if err != nil {
					continue // it is stopped
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				if resp.Body.Close(); resp.StatusCode == http.StatusOK {
					return true
				}
			}
			return false
		})
	}
}
