package kafkacmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// span is what to read of a partition: from start to before end.
type span struct {
	start, End int64
	open       bool // an open transaction begins at End, and has cut the span short
}

type Spans map[int32]span

// Spans asks where to read.
func (c *ConsumeFlags) Spans(ctx context.Context, adm *kadm.Client, topic string) (Spans, error) {
	t, err := cmdutil.TopicMetadata(ctx, adm, topic)
	if err != nil {
		return nil, err
	}
	wanted := c.partitions
	if len(wanted) == 0 {
		wanted = t.Partitions.Numbers()
	}
	for _, p := range wanted {
		if !slices.Contains(t.Partitions.Numbers(), p) {
			return nil, fmt.Errorf("--partition %d: topic %q has %s, from 0", p, topic, output.Plural(len(t.Partitions), "partition", "partitions"))
		}
	}
	from, err := limitsOf(ctx, adm, c.From, []string{topic})
	if err != nil {
		return nil, err
	}
	to := from
	if c.to != nil && c.to.Kind == clientutil.ToTime {
		if to, err = limitsOf(ctx, adm, *c.to, []string{topic}); err != nil {
			return nil, err
		}
	}
	stable := to.Ends
	if c.committed() {
		if stable, err = adm.ListCommittedOffsets(ctx, topic); err != nil {
			return nil, fmt.Errorf("get the last stable offsets of %s: %w", topic, err)
		}
	}
	all := make(Spans, len(wanted))
	for _, p := range wanted {
		s, err := c.span(from, to, topic, p)
		if err == nil && c.committed() {
			s, err = c.committedPart(s, to, stable, topic, p)
		}
		if err != nil {
			return nil, err
		}
		all[p] = s
	}
	return all, nil
}

// committedPart narrows a span to what precedes the partition's first open transaction.
func (c *ConsumeFlags) committedPart(s span, limits clientutil.Limits, stable kadm.ListedOffsets, topic string, partition int32) (span, error) {
	lastStable := clientutil.Offset(stable, topic, partition)
	if lastStable == nil {
		return s, fmt.Errorf("partition %d of topic %q does not report its last stable offset; see raftsman cluster health", partition, topic)
	}
	if !clientutil.EndsAtOpenTransaction(limits.Ends, stable, topic, partition) {
		return s, nil
	}
	if c.From.Kind == clientutil.ToLatest || c.From.Kind == clientutil.ToTail { // these count from the end
		limits.Ends = stable
		var err error
		if s.start, err = limits.Place(c.From, topic, partition); err != nil {
			return s, err
		}
	}
	if !c.follow && *lastStable < s.End {
		s.open = s.start < s.End
		s.End = *lastStable
	}
	return s, nil
}

// warnOfOpenTransactions says where the reading will stop early.
func (s Spans) warnOfOpenTransactions(notes io.Writer, topic string) {
	for _, p := range slices.Sorted(maps.Keys(s)) {
		if s[p].open {
			output.Warnf(notes, "partition %d stops at offset %d, where a transaction is still open: raftsman txn list --topic %s shows it, and --isolation %s reads on",
				p, s[p].End, suggest.Operand(topic), readUncommitted)
		}
	}
}

// span is what to read of one partition. What is gone already is left out; one
// can't wait for records at an offset that does not exist yet.
func (c *ConsumeFlags) span(from, to clientutil.Limits, topic string, partition int32) (s span, err error) {
	if s.start, err = from.Place(c.From, topic, partition); err != nil {
		return s, err
	}
	if c.follow && c.From.Kind == clientutil.ToOffset && c.From.Offset > s.start {
		if end := clientutil.Offset(from.Ends, topic, partition); *end < c.From.Offset {
			return s, fmt.Errorf("--offset: partition %d of topic %q ends at %d, before %d", partition, topic, *end, c.From.Offset)
		}
	}
	switch {
	case c.to == nil && c.follow:
		s.End = math.MaxInt64
	case c.to == nil:
		s.End, err = from.Place(clientutil.Where{Kind: clientutil.ToLatest}, topic, partition)
	case c.follow && c.to.Kind == clientutil.ToOffset:
		s.End = c.to.Offset
	case c.follow && c.to.Kind == clientutil.ToTime && c.to.Millis > time.Now().UnixMilli() && to.Beyond(topic, partition):
		s.End = math.MaxInt64 // until that time has passed, or a record is late enough
	default:
		s.End, err = to.Place(*c.to, topic, partition)
	}
	return s, err
}

// DropEmpty removes spans without a record.
func (s Spans) DropEmpty() {
	for p, span := range s {
		if span.start >= span.End {
			delete(s, p)
		}
	}
}

// Advance has spans begin behind the records that were read, and removes those of which
// nothing is left. Their partitions are read no further: new records there would hide
// that no more come from the others.
func (s Spans) Advance(client *kgo.Client, fetches kgo.Fetches) {
	done := make(map[string][]int32)
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		span, ok := s[p.Partition]
		if ok && len(p.Records) > 0 {
			span.start = max(span.start, p.Records[len(p.Records)-1].Offset+1)
			s[p.Partition] = span
		}
		if !ok || span.start >= span.End {
			delete(s, p.Partition)
			done[p.Topic] = append(done[p.Topic], p.Partition)
		}
	})
	if len(done) > 0 {
		client.PauseFetchPartitions(done)
	}
}

// skip has spans begin behind offsets without a record, and removes those of which
// nothing is left.
func (s Spans) skip(ctx context.Context, client *kgo.Client, topic string, committed bool) {
	next := make(map[int32]int64, len(s))
	for p, span := range s {
		next[p] = span.start
	}
	clientutil.Skip(ctx, client, topic, next, committed)
	for p, start := range next {
		s[p] = span{start: start, End: s[p].End}
	}
	s.DropEmpty()
}

func (s Spans) Starts() map[int32]kgo.Offset {
	offsets := make(map[int32]kgo.Offset, len(s))
	for p, span := range s {
		offsets[p] = kgo.NewOffset().At(span.start)
	}
	return offsets
}
