package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/record"
)

// What a scan holds at a time. A single batch may be larger than the first three.
const (
	scanFetchBytes     = 2 << 20
	scanPartitionBytes = 512 << 10
	scanUnpackedBytes  = 2 << 20
	scanBatchBytes     = 32 << 20
)

// refreshRounds is how often a scan that follows a topic looks for new partitions.
const refreshRounds = 8

// scan reads partitions with one Fetch at a time. Unlike a consumer it buffers nothing.
type scan struct {
	k                 *kafkaSide
	client            *kgo.Client
	topic             kadm.TopicDetail
	committed, follow bool
	grows             bool // it follows all partitions, including new ones
	first, next, end  map[int32]int64
	rounds            int
	fetched           int   // bytes in the last round
	expired           int64 // offsets that were deleted before they were read
	unstable          int64 // offsets that an open transaction hides
}

func (k *kafkaSide) openScan(ctx context.Context, in *searchRequest, from clientutil.Where) (_ *scan, err error) {
	t, err := k.topic(ctx, in.Topic)
	if err != nil {
		return nil, err
	}
	if in.TopicID != "" && in.TopicID != t.ID.String() {
		return nil, unknownError{fmt.Errorf("topic %q was deleted and created again since the search began", in.Topic)}
	}
	client, err := k.open()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			client.Close()
		}
	}()
	adm := kadm.NewClient(client) // not the shared one, since a search by time may wait for tiered storage
	limits, err := clientutil.LimitsOf(ctx, adm, from, []string{in.Topic})
	written := limits.Ends[in.Topic]
	committed := in.Committed == nil || *in.Committed
	if err == nil && committed {
		limits.Ends, err = adm.ListCommittedOffsets(ctx, in.Topic)
	}
	if err != nil {
		return nil, err
	}
	s := &scan{k: k, client: client, topic: t, committed: committed, follow: in.Follow, first: map[int32]int64{}, end: map[int32]int64{}}
	s.grows = in.Follow && in.Partition == nil
	for p := range t.Partitions {
		if in.Partition != nil && p != *in.Partition {
			continue
		}
		where := from
		if next, ok := in.Next[p]; ok {
			where = clientutil.Where{Kind: clientutil.ToOffset, Offset: next}
			s.expired += max(limits.Starts[in.Topic][p].Offset-max(next, 0), 0)
		}
		if s.first[p], err = limits.Place(where, in.Topic, p); err != nil {
			return nil, err
		}
		s.end[p] = max(limits.Ends[in.Topic][p].Offset, s.first[p])
		if err := written[p].Err; err != nil {
			return nil, fmt.Errorf("get the end of partition %d of topic %q: %w", p, in.Topic, err)
		}
		s.unstable += max(written[p].Offset-s.end[p], 0)
	}
	if s.next = maps.Clone(s.first); len(s.next) == 0 {
		return nil, unknownError{fmt.Errorf("topic %q has no such partition", in.Topic)}
	}
	return s, nil
}

// position counts offsets.
func (s *scan) position() (done, total int64) {
	for p, first := range s.first {
		done, total = done+s.next[p]-first, total+max(s.end[p], s.next[p])-first
	}
	return done, total
}

func (s *scan) unread() (partitions []int32) {
	for p, next := range s.next {
		if s.follow || next < s.end[p] {
			partitions = append(partitions, p)
		}
	}
	slices.Sort(partitions)
	return partitions
}

// read asks each leader once. A record that take refuses is read again in the next round.
func (s *scan) read(ctx context.Context, take func(*kgo.Record) bool) (err error) {
	ctx, cancel := dial.WithTimeout(ctx, askTimeout)
	defer cancel()
	asked, unread := make(map[int32][]kmsg.FetchRequestTopicPartition), s.unread()
	s.rounds++
	s.fetched = 0
	for i := range unread { // another one is first each time, since a response holds only some
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = unread[(i+s.rounds)%len(unread)]
		p.FetchOffset, p.PartitionMaxBytes = s.next[p.Partition], scanPartitionBytes
		leader := s.topic.Partitions[p.Partition].Leader
		asked[leader] = append(asked[leader], p)
	}
	for leader, partitions := range asked {
		err = errors.Join(err, s.fetch(ctx, leader, partitions, take))
	}
	if err == nil && (!s.grows || s.rounds%refreshRounds != 0) {
		return nil
	}
	t, lookup := s.k.topic(ctx, s.topic.Topic)
	if lookup == nil && t.ID != s.topic.ID {
		return unknownError{fmt.Errorf("topic %q was deleted", t.Topic)}
	} else if lookup == nil {
		s.topic = t
		for p := range t.Partitions {
			if _, known := s.next[p]; s.grows && !known {
				s.first[p], s.next[p] = 0, 0
			}
		}
	}
	return cmp.Or(lookup, err)
}

func (s *scan) fetch(ctx context.Context, leader int32, partitions []kmsg.FetchRequestTopicPartition, take func(*kgo.Record) bool) error {
	if leader < 0 {
		return fmt.Errorf("partition %d has no leader", partitions[0].Partition)
	}
	req := kmsg.NewPtrFetchRequest()
	if req.MaxBytes, req.SessionEpoch = scanFetchBytes, -1; s.committed {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic.Topic, TopicID: s.topic.ID, Partitions: partitions}}
	resp, err := req.RequestWith(ctx, s.client.Broker(int(leader)))
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			s.fetched += len(t.Partitions[i].RecordBatches)
			if failed := s.unpack(ctx, &t.Partitions[i], take); failed != nil {
				err = fmt.Errorf("partition %d at offset %d: %w", t.Partitions[i].Partition, s.next[t.Partitions[i].Partition], failed)
			}
		}
	}
	return err
}

func (s *scan) unpack(ctx context.Context, p *kmsg.FetchResponseTopicPartition, take func(*kgo.Record) bool) error {
	index := p.Partition
	if p.ErrorCode == kerr.OffsetOutOfRange.Code { // retention has overtaken the scan
		starts, err := kadm.NewClient(s.client).ListStartOffsets(ctx, s.topic.Topic)
		skipped := max(starts[s.topic.Topic][index].Offset-s.next[index], 0)
		s.next[index] += skipped
		s.expired += skipped
		return err
	}
	opts := kgo.ProcessFetchPartitionOpts{Topic: s.topic.Topic, Offset: s.next[index], Partition: index, IsolationLevel: kgo.ReadUncommitted()}
	if s.committed {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	var unpacker scanUnpacker
	got, behind := kgo.ProcessFetchPartition(opts, p, &unpacker, nil)
	for _, r := range got.Records {
		if !s.follow && r.Offset >= s.end[index] || !take(r) {
			s.next[index] = r.Offset
			return nil
		}
	}
	if behind > s.next[index] {
		s.next[index] = behind
		return nil
	}
	return cmp.Or(unpacker.err, got.Err)
}

// scanUnpacker decompresses batches until it has enough. The rest is fetched again.
type scanUnpacker struct {
	used int
	err  error
}

// Decompress implements kgo.Decompressor.
func (u *scanUnpacker) Decompress(src []byte, codec kgo.CompressionCodecType) (plain []byte, err error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	if u.used >= scanUnpackedBytes {
		return nil, io.ErrShortBuffer
	}
	plain, u.err = record.Unpack(int(codec), src, scanBatchBytes)
	u.used += len(plain)
	return plain, u.err
}
