package dashboard

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	maxTail      = 50   // records
	maxAcross    = 32   // partitions that are read together
	maxShown     = 2048 // bytes of a key or value
	maxBinary    = 64   // bytes of one that is no text
	maxHeaders   = 16
	maxTailBytes = 32 << 20 // read for one tail
	maxUnpacked  = 8 << 20  // decompressed for one tail

	silence = 250 * time.Millisecond // without a record, before it is looked whether any is left
)

// Tail is the last records of a topic, the newest first.
type Tail struct {
	At      int64    `json:"at"`
	Records []Record `json:"records"`
	Cut     string   `json:"cut,omitempty"` // what is left out
}

// Record is a record as far as it is shown.
type Record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Time      int64    `json:"time"` // milliseconds since 1970
	Key       *Text    `json:"key"`
	Value     *Text    `json:"value"`
	Headers   []Header `json:"headers,omitempty"`
}

// Header of a record.
type Header struct {
	Key   Text  `json:"key"`
	Value *Text `json:"value"`
}

// Text is a beginning of some bytes: as they are if they are text, else in hex.
type Text struct {
	Text  string `json:"text"`
	Hex   bool   `json:"hex,omitempty"`
	Bytes int    `json:"bytes"` // of the whole
	Cut   bool   `json:"cut,omitempty"`
}

func show(b []byte) *Text {
	if b == nil {
		return nil
	}
	t := &Text{Bytes: len(b)}
	part := b[:min(len(b), maxShown)]
	for cut := part; len(part) < len(b) && len(cut) > len(part)-utf8.UTFMax && len(cut) > 0; cut = cut[:len(cut)-1] {
		if utf8.Valid(cut) { // not within a character
			part = cut
			break
		}
	}
	if utf8.Valid(part) {
		t.Text = string(part)
	} else {
		part = part[:min(len(part), maxBinary)]
		t.Text, t.Hex = hex.EncodeToString(part), true
	}
	t.Cut = len(part) < len(b)
	return t
}

// tail reads the last records of a partition, or of all with -1.
func (k *kafkaSide) tail(ctx context.Context, topic string, partition int32, count int) (any, error) {
	adm, err := k.admin()
	if err != nil {
		return nil, err
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err != nil && len(ends) == 0 {
		return nil, fmt.Errorf("get the end of topic %q: %w", topic, err)
	}
	starts, _ := adm.ListStartOffsets(ctx, topic)
	if o, ok := ends.Lookup(topic, -1); ok && errors.Is(o.Err, kerr.UnknownTopicOrPartition) || len(ends[topic]) == 0 {
		return nil, unknownError{fmt.Errorf("topic %q does not exist", topic)}
	}
	found := &Tail{At: k.now().UnixMilli(), Records: []Record{}}
	if partition < 0 && len(ends[topic]) > maxAcross {
		found.Cut = fmt.Sprintf("the topic has more than %d partitions: choose one", maxAcross)
		return found, nil
	}
	from, until, unread := make(map[int32]kgo.Offset), make(map[int32]int64), 0
	for index, end := range ends[topic] {
		if partition >= 0 && index != partition {
			continue
		}
		start := clientutil.Offset(starts, topic, index)
		if end.Err != nil || start == nil {
			unread++
			continue
		}
		if first := max(*start, end.Offset-int64(count)); first < end.Offset {
			from[index], until[index] = kgo.NewOffset().At(first), end.Offset
		}
	}
	if partition >= 0 && len(from) == 0 && unread == 0 {
		if _, ok := ends.Lookup(topic, partition); !ok {
			return nil, unknownError{fmt.Errorf("topic %q has no partition %d", topic, partition)}
		}
	}
	if len(from) > 0 {
		if err := k.read(ctx, topic, from, until, count, found); err != nil {
			return nil, err
		}
	}
	unread += len(until)
	if unread > 0 {
		found.Cut = fmt.Sprintf("%d of %d partitions could not be read to their end just now", unread, len(ends[topic]))
	}
	return found, nil
}

// read adds the records up to until, and removes from it what was read to the end.
func (k *kafkaSide) read(ctx context.Context, topic string, from map[int32]kgo.Offset, until map[int32]int64, count int, found *Tail) error {
	var unpacker boundedUnpacker
	opts, err := k.options(kgo.WithDecompressor(&unpacker), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.KeepControlRecords(),
		kgo.FetchMaxPartitionBytes(1<<20), kgo.FetchMaxBytes(4<<20), kgo.BrokerMaxReadBytes(64<<20), kgo.FetchMaxWait(silence))
	if err != nil {
		return err
	}
	client, err := dial.Kafka(k.dial, opts...)
	if err != nil {
		return fmt.Errorf("make a Kafka client: %w", err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout/2)
	defer cancel()
	next := make(map[int32]int64, len(from))
	for p, offset := range from {
		next[p] = offset.EpochOffset().Offset
	}
	for bytes := 0; len(until) > 0 && bytes < maxTailBytes; {
		short, cancel := context.WithTimeout(ctx, silence)
		fetches := client.PollRecords(short, maxTail)
		silent := short.Err() != nil && fetches.NumRecords() == 0
		cancel()
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			bytes += len(r.Key) + len(r.Value)
			end, wanted := until[r.Partition]
			if wanted {
				next[r.Partition] = r.Offset + 1
			}
			if wanted && r.Offset < end && !r.Attrs.IsControl() {
				found.Records = append(found.Records, shownRecord(r))
			}
		}
		found.Records = newest(found.Records, count)
		if silent {
			clientutil.Skip(ctx, client, topic, next, false)
		}
		for p, end := range until {
			if next[p] >= end {
				delete(until, p)
				delete(next, p)
				client.PauseFetchPartitions(map[string][]int32{topic: {p}}) // new records would hide that the others are silent
			}
		}
		if ctx.Err() != nil || unpacker.refused.Load() {
			return nil // what is missing is said
		}
	}
	return nil
}

// boundedUnpacker keeps a few compressed batches from taking the node's memory.
type boundedUnpacker struct {
	used    atomic.Int64
	refused atomic.Bool
}

// Decompress implements kgo.Decompressor.
func (u *boundedUnpacker) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	plain, err := seglog.Unpack(int(codec), src, int(max(maxUnpacked-u.used.Load(), 1)))
	if u.used.Add(int64(len(plain))); errors.Is(err, seglog.ErrTooLarge) {
		u.refused.Store(true)
	}
	return plain, err
}

func shownRecord(r *kgo.Record) Record {
	s := Record{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UnixMilli(), Key: show(r.Key), Value: show(r.Value)}
	for _, h := range r.Headers[:min(len(r.Headers), maxHeaders)] {
		s.Headers = append(s.Headers, Header{*show([]byte(h.Key)), show(h.Value)})
	}
	return s
}

func newest(all []Record, count int) []Record {
	slices.SortFunc(all, func(a, b Record) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.Partition, b.Partition), cmp.Compare(b.Offset, a.Offset))
	})
	return slices.Clone(all[:min(len(all), count)])
}
