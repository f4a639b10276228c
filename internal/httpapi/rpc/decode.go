package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/model/record"
)

const (
	chunkBytes = 1 << 20 // of records in one response
	chunkCount = 5000
	// copies is how often a record is in memory on its way out: decoded, encoded, compressed.
	copies = 5
	// pieceBytes of records at a time need no share of the memory, if their batch unpacks to
	// no more than modestBytes.
	pieceBytes, modestBytes = 48 << 10, 1<<20 + 64<<10
	maxHeaders              = maxElements // of one record
	// maxEscaped is the size up to which text may be mostly control characters, each of which
	// takes six bytes in JSON.
	maxEscaped = 1 << 20
)

// errOver says that the reading has ended, for whatever reason.
var errOver = errors.New("the reading is over")

// chunks turns the batches of one partition into responses.
type chunks struct {
	r       *reading
	share   *share
	part    int32
	end     int64 // high watermark, or last stable offset
	aborted abortFilter
	node    int32
	next    int64 // offset behind what was decoded
	records []*v1.Consumed
	weight  int  // of records
	sent    bool // a response
}

// all hands on the records of batches from c.next on. After an error that is the data's
// fault, c.next is where that begins.
func (c *chunks) all(ctx context.Context, batches []byte) (err error) {
	from := c.next
	for len(batches) > 0 && err == nil {
		var b record.Batch
		if b, batches, err = record.NextBatch(batches); err != nil {
			break
		}
		if c.aborted.hides(b) || b.Control() {
			c.next = max(c.next, b.LastOffset()+1)
		} else if b.LastOffset() >= c.next {
			err = c.batch(ctx, b)
		}
	}
	if err != nil && (c.next == from || !judged(err)) {
		return err
	}
	// What is before a batch that can't be read goes first: the next answer begins with that.
	return c.flush()
}

func (c *chunks) batch(ctx context.Context, b record.Batch) error {
	plain, most, err := c.open(ctx, b)
	var stop error
	if err == nil {
		err = record.WholeRecords(plain, func(r record.Record) bool {
			stop = c.add(r, most)
			return stop == nil
		})
	}
	switch {
	case stop != nil:
		return stop
	case err == nil:
		c.next = b.LastOffset() + 1
		if len(plain) > modestBytes {
			return c.settle()
		}
	case !errors.Is(err, errOver) && ctx.Err() == nil && b.ValidateStored() == nil:
		// It came so from its producer, and is the same in all replicas.
		return &said{kerr.InvalidRecord, fmt.Sprintf("its producer sent records that can't be read (%v): continue at offset %d", err, b.LastOffset()+1)}
	}
	return err
}

// open returns the batch without compression, once there is memory for it, and how much of it
// may go into one response.
func (c *chunks) open(ctx context.Context, b record.Batch) (plain record.Batch, most int, err error) {
	cost, most := 0, chunkBytes
	if !c.r.keeps && c.sent {
		if err := c.settle(); err != nil {
			return nil, 0, err
		}
	}
	plain, err = record.Uncompressed(b, func(s record.Shape) bool {
		atOnce := chunkBytes + s.Heaviest
		if c.r.keeps {
			atOnce += maxFetched
		}
		if cost = s.Unpacked + copies*min(s.Weight, atOnce); c.share.try(cost) {
			return true
		}
		if s.Unpacked > modestBytes || s.Heaviest > pieceBytes {
			return false
		}
		most = pieceBytes
		return true
	})
	if plain != nil || err != nil {
		return plain, most, err
	}
	if len(c.records) > 0 {
		if err := c.flush(); err != nil {
			return nil, 0, err
		}
	}
	if err := c.r.await(ctx, c.share, cost); err != nil {
		return nil, 0, err
	}
	plain, err = record.Uncompressed(b, func(record.Shape) bool { return true })
	return plain, most, err
}

func (c *chunks) add(r record.Record, most int) error {
	if r.Offset < c.next {
		return nil
	}
	if n := r.HeaderCount(); n > maxHeaders {
		return &said{kerr.InvalidRecord, fmt.Sprintf("the record has %d headers, and the limit over HTTP is %d: continue at offset %d", n, maxHeaders, r.Offset+1)}
	}
	enough := c.r.most > 0 && int64(len(c.records)) >= c.r.most // the client would not get further ones
	if c.weight >= most || len(c.records) >= chunkCount || enough {
		if err := c.flush(); err != nil {
			return err
		}
		if most < chunkBytes && c.r.endEarly() {
			return errOver
		}
	}
	c.records, c.weight, c.next = append(c.records, consumed(r, c.part, c.r.text)), c.weight+r.Weight(), r.Offset+1
	return nil
}

func (c *chunks) flush() error {
	resp := &v1.ConsumeResponse{Partition: c.part, End: c.end, Node: c.node, Records: c.records, Next: c.next}
	c.records, c.weight, c.sent = nil, 0, true
	if c.r.take(resp) != nil {
		return errOver
	}
	return nil
}

// settle sends what is left, after which a stream holds no memory.
func (c *chunks) settle() error {
	err := c.flush()
	if c.sent = false; !c.r.keeps {
		c.share.release()
	}
	return err
}

// consumed copies a record for a client.
func consumed(r record.Record, partition int32, text bool) *v1.Consumed {
	var together struct { // one allocation instead of four
		record     v1.Consumed
		time       timestamppb.Timestamp
		key, value string
	}
	at := time.UnixMilli(r.Timestamp)
	together.time.Seconds, together.time.Nanos = at.Unix(), int32(at.Nanosecond())
	c := &together.record
	c.Partition, c.Offset = partition, r.Offset
	c.Time = &together.time
	if r.Timestamp == -1 || c.Time.CheckValid() != nil {
		c.Time = nil // none, or none that can be shown
	}
	c.Key, c.KeyText = shown(r.Key, text, &together.key)
	c.Value, c.ValueText = shown(r.Value, text, &together.value)
	r.Headers(func(key string, value []byte) {
		h := &v1.Header{Key: key}
		if !utf8.ValidString(key) {
			h.Key = fmt.Sprintf("%q", key)
		}
		if value != nil {
			h.Value = append([]byte{}, value...)
		}
		c.Headers = append(c.Headers, h)
	})
	return c
}

// shown is a copy of what is stored, as bytes or else as text in into.
func shown(stored []byte, text bool, into *string) ([]byte, *string) {
	switch {
	case stored == nil:
		return nil, nil
	case text && utf8.Valid(stored) && !swells(stored):
		*into = string(stored)
		return nil, into
	}
	return append([]byte{}, stored...), nil
}

// swells says whether large text would take several times its size in JSON.
func swells(text []byte) bool {
	if len(text) <= maxEscaped {
		return false
	}
	control := 0
	for _, c := range text {
		if c < ' ' {
			control++
		}
	}
	return control > len(text)/8
}
