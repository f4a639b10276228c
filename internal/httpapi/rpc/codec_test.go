package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Many small objects take much memory: they are refused before they are made.
func TestCodecsBoundObjects(t *testing.T) {
	t.Parallel()
	few, many := new(v1.ProduceRequest), new(v1.ProduceRequest)
	for range maxRecords {
		few.Records = append(few.Records, &v1.Record{ValueText: proto.String(`{"a":[1,2,3],"b":"\"{,{,"}`)})
	}
	for range 100 {
		many.Records = append(many.Records, &v1.Record{Headers: make([]*v1.Header, 0, 1100)})
		for range 1100 {
			r := many.Records[len(many.Records)-1]
			r.Headers = append(r.Headers, &v1.Header{})
		}
	}
	for _, c := range []interface {
		Marshal(any) ([]byte, error)
		Unmarshal([]byte, any) error
	}{protoCodec{}, jsonCodec{"json"}} {
		small, err := c.Marshal(few)
		if err != nil {
			t.Fatal(err)
		}
		got := new(v1.ProduceRequest)
		if err := c.Unmarshal(small, got); err != nil || !proto.Equal(few, got) {
			t.Errorf("%T: %d records: %v", c, len(few.Records), err)
		}
		large, err := c.Marshal(many)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Unmarshal(large, new(v1.ProduceRequest)); !errors.Is(err, errElements) {
			t.Errorf("%T: %d bytes of empty headers: %v", c, len(large), err)
		}
	}
	for _, text := range []string{"[" + strings.Repeat("{},", maxElements+1), strings.Repeat(`{"x":`, 1000)} {
		if err := (jsonCodec{"json"}).Unmarshal([]byte(text), new(v1.ProduceRequest)); err == nil {
			t.Errorf("%.20s… was taken", text)
		}
	}
}

// A batch that was encoded reads the same, with every compression.
func TestBatchRoundTrip(t *testing.T) {
	msg := &v1.ProduceRequest{Records: []*v1.Record{
		{Key: []byte("k"), Value: bytes.Repeat([]byte("v"), 5000), Headers: []*v1.Header{{Key: "h", Value: []byte("x")}, {Key: "null"}}},
		{KeyText: proto.String("text"), ValueText: proto.String("")},
		{},
	}}
	for i, r := range msg.Records {
		if err := checkRecord(i, r); err != nil {
			t.Fatal(err)
		}
		r.Time = stampOf(int64(1_700_000_000_000 + 7*i))
	}
	for c := range v1.Compression_name {
		b := encodeBatch(msg.Records, v1.Compression(c), &v1.Producer{Id: 7, Epoch: 1, Sequence: 3}, time.Now())
		responses, err := decode(t, b, 64<<20)
		if err != nil || len(responses) != 1 || responses[0].Next != 3 || len(responses[0].Records) != 3 {
			t.Fatalf("compression %d: %v, %v", c, responses, err)
		}
		got := responses[0].Records
		if string(got[0].Key) != "k" || len(got[0].Value) != 5000 || len(got[0].Headers) != 2 || string(got[0].Headers[0].Value) != "x" || got[0].Headers[1].Value != nil {
			t.Errorf("compression %d: %v", c, got[0])
		}
		if string(got[1].Key) != "text" || got[1].Value == nil || len(got[1].Value) != 0 || got[2].Key != nil || got[2].Value != nil {
			t.Errorf("compression %d: %v %v", c, got[1], got[2])
		}
		if got[2].Time.AsTime().UnixMilli() != 1_700_000_000_014 || got[2].Partition != 2 {
			t.Errorf("compression %d: %v", c, got[2])
		}
	}
}

// A response has a bound, also where one small batch holds much.
func TestDecodeInPieces(t *testing.T) {
	var records []*v1.Record
	for i := range 40 {
		records = append(records, &v1.Record{Value: bytes.Repeat([]byte{byte(i)}, 100<<10), Time: stampOf(1)})
	}
	b := encodeBatch(records, v1.Compression_COMPRESSION_ZSTD, nil, time.Now())
	responses, err := decode(t, b, 64<<20)
	if err != nil || len(responses) < 4 || responses[len(responses)-1].Next != 40 {
		t.Fatalf("%d responses, %v", len(responses), err)
	}
	for _, r := range responses {
		if size := sizeOf(r.Records); size > chunkBytes+200<<10 {
			t.Errorf("%d bytes in one response", size)
		}
		if n := len(r.Records); n > 0 && r.Records[n-1].Offset != r.Next-1 {
			t.Errorf("ends at %d and goes on at %d", r.Records[n-1].Offset, r.Next)
		}
	}
}

// decode returns the responses that batches of partition 2 make.
func decode(t *testing.T, batches []byte, limit int64) ([]*v1.ConsumeResponse, error) {
	return decodeWith(t.Context(), batches, newShare(requestOf(t, fair.NewTable(), "app"), readerPool(limit)))
}

func decodeWith(ctx context.Context, batches []byte, held *share) (responses []*v1.ConsumeResponse, err error) {
	r := &reading{next: map[int32]int64{2: 0}, seen: map[int32]bool{}, emit: func(resp *v1.ConsumeResponse) error {
		responses = append(responses, resp)
		return nil
	}}
	defer held.release()
	err = (&chunks{r: r, share: held, part: 2}).all(ctx, batches)
	return responses, err
}

// While others hold all memory, ordinary records are still served, and a batch that unpacks to
// much waits.
func TestDecodeWithoutMemory(t *testing.T) {
	all := readerPool(1 << 20)
	ctx := requestOf(t, fair.NewTable(), "app")
	other := newShare(ctx, all)
	if !other.try(1 << 20) {
		t.Fatal("no memory")
	}
	batchOf := func(size int) []byte {
		return encodeBatch([]*v1.Record{{Value: make([]byte, size), Time: stampOf(1)}}, v1.Compression_COMPRESSION_ZSTD, nil, time.Now())
	}
	if responses, err := decodeWith(t.Context(), batchOf(1000), newShare(ctx, all)); err != nil || len(responses[0].Records) != 1 {
		t.Errorf("a small record: %v, %v", responses, err)
	}
	large := newShare(ctx, all)
	done := make(chan error)
	go func() {
		_, err := decodeWith(t.Context(), batchOf(8<<20), large)
		done <- err
	}()
	testwait.True(t, "the reader to wait", func() bool { return all.Stats().Waiting > 0 })
	other.release()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if !other.try(1 << 20) {
		t.Error("memory was not given back")
	}
}

// What a producer has garbled is so in all replicas; what was damaged here is not.
func TestDecodeKnowsDamage(t *testing.T) {
	b := encodeBatch([]*v1.Record{{Time: stampOf(1)}}, v1.Compression_COMPRESSION_GZIP, nil, time.Now())
	b[record.BatchHeaderLen]++
	if _, err := decode(t, b, 64<<20); err == nil || judged(err) {
		t.Errorf("damaged: %v", err)
	}
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	if _, err := decode(t, b, 64<<20); !judged(err) {
		t.Errorf("garbled: %v", err)
	}
}
