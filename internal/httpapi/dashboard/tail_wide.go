package dashboard

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
)

const (
	maxAcross   = 32 // partitions that are read together
	firstAcross = 4  // of a wider topic; the groups grow while their batches are small
	rankTimeout = 2 * time.Second
)

// latestTimes holds each partition's greatest timestamp.
type latestTimes map[int32]kadm.ListedOffset

func listLatestTimes(ctx context.Context, adm *kadm.Client, topic string) latestTimes {
	ctx, cancel := dial.WithTimeout(ctx, rankTimeout)
	defer cancel()
	listed, _ := adm.ListMaxTimestampOffsets(ctx, topic) // a partition without a result is read in any case
	return listed[topic]
}

func (l latestTimes) of(partition int32) int64 {
	if o, ok := l[partition]; ok && o.Err == nil {
		return o.Timestamp
	}
	return math.MaxInt64
}

// searchNewestFirst searches groups of partitions until the rest has no record that is newer than
// those found. It returns how many partitions it could not read.
func (t *tailing) searchNewestFirst(ctx context.Context, stretches map[int32]*stretch, latest latestTimes) (unread int, err error) {
	ctx, cancel := dial.WithTimeout(ctx, askTimeout/2)
	defer cancel()
	if len(stretches) <= maxAcross && latest == nil {
		return t.search(ctx, stretches)
	}
	rest := slices.SortedFunc(maps.Keys(stretches), func(a, b int32) int {
		return cmp.Or(cmp.Compare(latest.of(b), latest.of(a)), cmp.Compare(a, b))
	})
	for size := firstAcross; len(rest) > 0 && t.mayRead(ctx); {
		group := make(map[int32]*stretch)
		for ; len(rest) > 0 && len(group) < size; rest = rest[1:] {
			group[rest[0]] = stretches[rest[0]]
		}
		failed, err := t.search(ctx, group)
		if err != nil {
			return 0, err
		}
		unread += failed
		if t.unpacker.used.Swap(detach(t.records)) < maxUnpacked/4 {
			size = min(2*size, maxAcross)
		}
		if len(t.records) == t.count {
			oldest := t.records[t.count-1].Timestamp.UnixMilli()
			rest = slices.DeleteFunc(rest, func(p int32) bool { return latest.of(p) <= oldest })
		}
	}
	return unread + len(rest), nil
}

// detach replaces records with copies, so that their batches can be freed. It returns their size.
func detach(records []*kgo.Record) (size int64) {
	for i, r := range records {
		own := *r
		own.Key, own.Value, own.Headers = slices.Clone(r.Key), slices.Clone(r.Value), nil
		for _, h := range r.Headers {
			own.Headers = append(own.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)})
		}
		records[i], size = &own, size+int64(recordSize(r))
	}
	return size
}
