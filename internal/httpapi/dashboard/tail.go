package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/schema"
)

const (
	maxTail      = 50       // records
	maxSearched  = 1000     // offsets of a partition, after which no further stretch is read
	maxShown     = 2048     // bytes of a key or value
	maxBinary    = 64       // bytes of one that is no text
	maxTailBytes = 32 << 20 // read for one tail
	maxUnpacked  = 8 << 20  // decompressed, that one tail holds at a time

	decodeTimeout = 6 * time.Second // longer than a request to the schema registry

	silence = 250 * time.Millisecond // without a record, before it is looked whether any is left
)

// Tail is the last records of a topic, the newest first.
type Tail struct {
	At      int64    `json:"at"`
	Records []Record `json:"records"`
	Cut     string   `json:"cut,omitempty"` // what is left out

	bytes int // read to find them
}

// stretch is the part of a partition that is read next.
type stretch struct {
	start       int64 // of the log
	next, until int64
	from        int64 // where this stretch began
	records     int   // found in this and the later stretches
}

// tailing is one search for the last records of a topic.
type tailing struct {
	*kafkaSide
	topic    string
	count    int
	level    kgo.IsolationLevel
	found    *Tail
	records  []*kgo.Record // the newest so far
	unpacker boundedUnpacker
}

// tail reads the last records of a partition, or of all with -1.
func (k *kafkaSide) tail(ctx context.Context, topic string, partition int32, count int, level kgo.IsolationLevel, schemas *schema.Registry) (any, error) {
	adm, err := k.admin()
	if err != nil {
		return nil, err
	}
	details, err := k.topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	if _, ok := details.Partitions[partition]; partition >= 0 && !ok {
		return nil, unknownError{fmt.Errorf("topic %q has no partition %d", topic, partition)}
	}
	var latest latestTimes
	if partition < 0 && len(details.Partitions) > maxAcross {
		// Before the ends, or in a busy topic every partition would seem to have newer records.
		latest = listLatestTimes(ctx, adm, topic)
	}
	written, err := adm.ListEndOffsets(ctx, topic)
	ends := written
	if level == kgo.ReadCommitted() && len(written) > 0 {
		ends, err = adm.ListCommittedOffsets(ctx, topic)
	}
	if err != nil && len(ends) == 0 {
		if !slices.ContainsFunc(details.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader >= 0 }) {
			return nil, fmt.Errorf("no partition of topic %q has a leader", topic)
		}
		return nil, fmt.Errorf("get the end of topic %q: %w", topic, err)
	}
	starts, _ := adm.ListStartOffsets(ctx, topic)
	found := &Tail{At: k.now().UnixMilli(), Records: []Record{}}
	stretches, unread := make(map[int32]*stretch), 0
	for index := range details.Partitions {
		switch start, end := clientutil.Offset(starts, topic, index), clientutil.Offset(ends, topic, index); {
		case partition >= 0 && index != partition:
		case end == nil || start == nil:
			unread++
		case *start < *end:
			stretches[index] = &stretch{start: *start, from: *end}
		}
	}
	for _, index := range details.Partitions.Numbers() {
		if (partition < 0 || index == partition) && clientutil.EndsAtOpenTransaction(written, ends, topic, index) {
			found.Cut = "newer records are not shown, because a transaction before them is still open"
		}
	}
	t := tailing{kafkaSide: k, topic: topic, count: count, level: level, found: found}
	failed, err := t.searchNewestFirst(ctx, stretches, latest)
	if unread += failed; unread > 0 {
		found.Cut = fmt.Sprintf("%d of %d partitions could not be read to their end just now", unread, len(details.Partitions))
	}
	// A look-up outlasts the request, so that a registry that hangs is noticed and then left alone.
	ctx, cancel := dial.WithTimeout(context.WithoutCancel(ctx), decodeTimeout)
	defer cancel()
	for _, r := range t.records {
		found.Records = append(found.Records, brief.record(ctx, &decodedRecord{Record: r, schemas: schemas}, new(filter)))
	}
	return found, err
}

// search reads the last offsets of partitions, and ever larger stretches before them where markers,
// aborted records and compaction leave too few. It returns how many partitions it could not read.
func (t *tailing) search(ctx context.Context, stretches map[int32]*stretch) (unread int, err error) {
	for size, searched := int64(t.count), int64(0); len(stretches) > 0; size, searched = 4*size, searched+size {
		if searched >= maxSearched {
			t.found.Cut = fmt.Sprintf("only the last %d offsets of each partition were searched", searched)
			break
		}
		for _, w := range stretches {
			w.until, w.from = w.from, max(w.start, w.from-size)
			w.next = w.from
		}
		if err := t.read(ctx, stretches); err != nil {
			return 0, err
		}
		maps.DeleteFunc(stretches, func(_ int32, w *stretch) bool {
			if w.next < w.until {
				unread++
			}
			return w.next < w.until || w.records >= t.count || w.from == w.start
		})
	}
	return unread, nil
}

// read adds the records in the stretches, as far as time and memory allow.
func (t *tailing) read(ctx context.Context, stretches map[int32]*stretch) error {
	from, next := make(map[int32]kgo.Offset), make(map[int32]int64)
	for p, w := range stretches {
		from[p], next[p] = kgo.NewOffset().At(w.from), w.from
	}
	opts, err := t.options(kgo.WithDecompressor(&t.unpacker), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.topic: from}),
		kgo.KeepControlRecords(), kgo.FetchIsolationLevel(t.level),
		kgo.FetchMaxPartitionBytes(1<<20), kgo.FetchMaxBytes(4<<20), kgo.BrokerMaxReadBytes(64<<20), kgo.FetchMaxWait(silence))
	if err != nil {
		return err
	}
	client, err := dial.Kafka(t.dial, opts...)
	if err != nil {
		return fmt.Errorf("make a Kafka client: %w", err)
	}
	defer client.Close()
	for len(next) > 0 && t.mayRead(ctx) {
		short, cancel := context.WithTimeout(ctx, silence)
		fetches := client.PollRecords(short, maxTail)
		silent := short.Err() != nil && fetches.NumRecords() == 0
		cancel()
		fetches.EachRecord(func(r *kgo.Record) {
			t.found.bytes += recordSize(r)
			if _, wanted := next[r.Partition]; wanted {
				next[r.Partition] = r.Offset + 1
				t.add(stretches[r.Partition], r)
			}
		})
		t.records = newest(t.records, t.count)
		if silent {
			clientutil.Skip(ctx, client, t.topic, next, t.level == kgo.ReadCommitted())
		}
		for p, offset := range next {
			if stretches[p].next = offset; offset >= stretches[p].until {
				delete(next, p)
				client.PauseFetchPartitions(map[string][]int32{t.topic: {p}}) // new records would hide that the others are silent
			}
		}
	}
	return nil
}

func (t *tailing) mayRead(ctx context.Context) bool {
	return t.found.bytes < maxTailBytes && ctx.Err() == nil && !t.unpacker.refused.Load()
}

func (t *tailing) add(w *stretch, r *kgo.Record) {
	if r.Offset < w.until && !r.Attrs.IsControl() {
		w.records++
		t.records = append(t.records, r)
	}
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
	plain, err := record.Unpack(int(codec), src, int(max(maxUnpacked-u.used.Load(), 1)))
	if u.used.Add(int64(len(plain))); errors.Is(err, record.ErrTooLarge) {
		u.refused.Store(true)
	}
	return plain, err
}

func newest(all []*kgo.Record, count int) []*kgo.Record {
	slices.SortFunc(all, func(a, b *kgo.Record) int {
		return cmp.Or(b.Timestamp.Compare(a.Timestamp), cmp.Compare(a.Partition, b.Partition), cmp.Compare(b.Offset, a.Offset))
	})
	return slices.Clone(all[:min(len(all), count)])
}
