package redrive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/model/share"
)

const maxTopicName = 249

// A letter is what a run keeps in memory of a dead letter.
type letter struct {
	job     int64  // the offset that it names
	content uint64 // see contentOf
	written int64  // Unix ms
	offset  int64  // in the dead-letter topic
	index   int32  // of its partition there

	late            bool // it was written after the run began, or is outside its scope
	checked, stored bool // the job's record was looked for, and found
	appended        bool // this run has produced its copy
}

// mark identifies the letter. Unlike an offset, it does not fit a topic that was created again. Unlike a topic id,
// it fits one that was restored from a backup. Marks are stored, so the hash must not change.
func (l *letter) mark() uint64 {
	hash := fnv.New64a()
	for _, n := range [...]int64{int64(l.index), l.offset, l.written, l.job} {
		hash.Write(binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(n)))
	}
	return hash.Sum64()
}

// contentOf hashes a key and value. It returns 0 for a letter without a copy.
func contentOf(r *kgo.Record) uint64 {
	if r.Key == nil && r.Value == nil {
		return 0
	}
	hash := fnv.New64a()
	hash.Write(binary.AppendUvarint(nil, uint64(len(r.Key))))
	hash.Write(r.Key)
	hash.Write(r.Value)
	return hash.Sum64() | 1
}

// describes reports whether the letter is about the record at its job's offset, and not about one of an earlier topic
// with that name. Without a copy, such a letter is older than both the record and the group's state in the topic.
// Either alone proves nothing: producers choose timestamps, and a reset or a restore renews the state.
func (l *letter) describes(r *kgo.Record, state share.Epoch) bool {
	if l.content != 0 {
		return l.content == contentOf(r)
	}
	return l.written >= min(r.Timestamp.UnixMilli(), int64(state.Counter/1000)) // coordinators count from their clock, in µs
}

// parseLetter reports false for a record that is not a letter of the group.
func parseLetter(r *kgo.Record, group string) (partition, *letter, bool) {
	header := func(name string) string {
		for _, h := range slices.Backward(r.Headers) {
			if rest, ok := strings.CutPrefix(h.Key, "__dlq.errors."); ok && rest == name {
				return string(h.Value)
			}
		}
		return ""
	}
	topic := header("topic")
	index, badIndex := strconv.ParseUint(header("partition"), 10, 31)
	job, badOffset := strconv.ParseUint(header("offset"), 10, 63)
	badTopic := topic == "" || len(topic) > maxTopicName || strings.ContainsFunc(topic, func(c rune) bool { return c <= ' ' || c > '~' })
	if header("group") != group || badTopic || badIndex != nil || badOffset != nil || job >= share.MaxOffset {
		return partition{}, nil, false
	}
	return partition{topic, int32(index)}, &letter{job: int64(job), content: contentOf(r), written: r.Timestamp.UnixMilli(), offset: r.Offset, index: r.Partition}, true
}

// A letterTopic sorts a group's letters into queues, by the partitions of their jobs.
type letterTopic struct {
	name, group string
	optional    bool // see Options.TopicMayBeMissing
	chosen      map[string][]int32
	scope       *Scope // may be nil

	next    map[int32]int64 // the first unread offset of each partition
	late    bool            // catchUp has been called before
	queues  map[partition]*queue
	foreign int64
}

func newLetterTopic(opts Options) letterTopic {
	return letterTopic{
		name: opts.DeadLetterTopic, group: opts.Group, optional: opts.TopicMayBeMissing, chosen: opts.Topics, scope: opts.Scope,
		next: map[int32]int64{}, queues: map[partition]*queue{},
	}
}

// catchUp reads up to the current end.
func (t *letterTopic) catchUp(ctx context.Context, r reader) error {
	if t.name == "" {
		return nil
	}
	var partitions int32
	err := retry(ctx, r.timeout, func(ctx context.Context) (err error) {
		partitions, err = r.describe(ctx, t.name)
		return err
	})
	if errors.Is(err, errNoTopic) && t.optional && len(t.next) == 0 {
		err = nil
	}
	for index := int32(0); index < partitions && err == nil; index++ {
		err = t.readPartition(ctx, r, index)
	}
	if t.late = true; err != nil {
		return fmt.Errorf("read dead-letter topic %q: %w", t.name, err)
	}
	return nil
}

func (t *letterTopic) readPartition(ctx context.Context, r reader, index int32) error {
	end, err := r.bound(ctx, partition{t.name, index}, logEnd)
	for err == nil && t.next[index] < end {
		got, err := r.read(ctx, partition{t.name, index}, t.next[index])
		if err != nil {
			return err
		}
		if t.next[index] = got.next; got.trimmed { // the gap may have had the mark that covers the letters before it
			for _, q := range t.queues {
				delete(q.letters, index)
			}
		}
		for _, record := range got.records {
			t.add(record)
		}
	}
	return err
}

func (t *letterTopic) add(r *kgo.Record) {
	p, l, ok := parseLetter(r, t.group)
	if !ok {
		t.foreign++
		return
	}
	q := t.queueOf(p)
	if q == nil {
		return
	}
	l.late = t.late || t.scope != nil && l.offset >= t.scope.LetterEnds[l.index]
	q.letters[l.index] = append(q.letters[l.index], l)
	if !l.late {
		q.total++
		q.left++
	}
}

// queueOf returns a partition's queue, which it adds if necessary, or nil if the partition was not chosen.
func (t *letterTopic) queueOf(p partition) *queue {
	only, named := t.chosen[p.topic]
	otherTopic := len(t.chosen) > 0 && !named
	otherPartition := len(only) > 0 && !slices.Contains(only, p.index)
	if otherTopic || otherPartition {
		return nil
	}
	if t.queues[p] == nil {
		t.queues[p] = &queue{partition: p, letters: map[int32][]*letter{}}
		if t.scope != nil {
			t.queues[p].dropped.limit = new(t.scope.DroppedEnds[p.topic][p.index])
		}
	}
	return t.queues[p]
}

func (t *letterTopic) sortedQueues() []*queue {
	return slices.SortedFunc(maps.Values(t.queues), func(a, b *queue) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
}
