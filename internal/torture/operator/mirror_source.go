//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/torture"
)

// A source is the cluster that a mirror copies, with an application that writes to it.
type source struct {
	node                            torture.Node
	addr                            string
	plain, compacted, transactional string // topics
	group                           string // reads the first partition of plain, and writes to compacted
	mark                            string // starts each record's value
	client, transactor              *kgo.Client
	// outputs maps each offset that the group has committed to the end of compacted at that time.
	outputs sync.Map

	// mu is held during a round and while the node is down, so every write has a known result.
	mu         sync.Mutex
	rnd        *rand.Rand
	written    map[location]entry
	partitions int32 // of plain
	committed  int64 // the group's offset
	open       bool  // a transaction is open
	stopped    bool  // the application has left for the mirror
}

type location struct {
	cluster.TopicPartition
	offset int64
}

func locationOf(r *kgo.Record) location {
	return location{cluster.TopicPartition{Topic: r.Topic, Partition: r.Partition}, r.Offset}
}

func (s *source) topics() []string { return []string{s.plain, s.compacted, s.transactional} }

// startSource starts a cluster that has some records already. Its clients work until ctx ends.
func (o *operator) startSource(ctx context.Context) (_ *source, err error) {
	o.ledger.created++
	prefix := o.mirroredPrefix()
	s := &source{
		plain: prefix + "plain", compacted: prefix + "compacted", transactional: prefix + "transactional",
		group: fmt.Sprint(prefix, o.ledger.created), mark: fmt.Sprintf("[mirrored, life %d]", o.ledger.created),
		rnd: rand.New(rand.NewPCG(o.rnd.Uint64(), 0)), written: map[location]entry{}, partitions: 2,
	}
	if s.node, s.addr, err = o.sources.StartSource(); err != nil {
		return nil, err
	}
	opts := []kgo.Opt{kgo.SeedBrokers(s.addr), kgo.RetryTimeout(o.Timeout), kgo.RequestRetries(1000)}
	if s.client, err = o.producer(ctx, opts...); err != nil {
		return nil, err
	}
	if s.transactor, err = o.producer(ctx, append(opts, kgo.TransactionalID(s.group), kgo.TransactionTimeout(15*time.Minute))...); err != nil {
		return nil, err
	}
	err = o.await(ctx, s.createTopics)
	for n := 1 + s.rnd.IntN(20); n > 0 && err == nil; n-- {
		err = s.round(ctx)
	}
	return s, err
}

func (s *source) createTopics(ctx context.Context) error {
	adm := kadm.NewClient(s.client)
	if _, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "transaction.state.log.num.partitions", Value: new("1")}}); err != nil {
		return err
	}
	for _, name := range s.topics() {
		partitions, settings := s.partitions, map[string]*string{"retention.ms": new("-1"), "segment.ms": new("30000")}
		if name == s.compacted {
			partitions, settings["cleanup.policy"], settings["min.cleanable.dirty.ratio"] = 1, new("compact"), new("0.05")
		}
		if _, err := adm.CreateTopic(ctx, partitions, 1, settings, name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	return nil
}

// round writes to each topic. It may also end the transaction, commit an offset, raise a log start or add a partition.
func (s *source) round(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil
	}
	input, output := s.record(s.plain, 0), s.record(s.compacted, 0)
	if s.rnd.IntN(5) == 0 {
		output.Value = nil
	}
	// Batches of two records let a log start or a compacted gap fall inside one.
	other := s.rnd.Int32N(s.partitions)
	last := s.record(s.plain, other)
	err := s.write(ctx, s.client, input, s.record(s.plain, other), last, s.record(s.compacted, 0), output)
	if err = cmp.Or(err, s.extendTransaction(ctx)); err != nil {
		return err
	}
	adm := kadm.NewClient(s.client)
	var offsets kadm.Offsets
	switch n := s.rnd.IntN(20); {
	case n < 4 || s.committed == 0:
		s.committed = input.Offset + 1
		s.outputs.Store(s.committed, output.Offset+1)
		offsets.AddOffset(s.plain, 0, s.committed, input.LeaderEpoch)
		return adm.CommitAllOffsets(ctx, s.group, offsets)
	case n < 12:
		return s.endTransaction(ctx)
	case n < 15 && other > 0:
		offsets.AddOffset(s.plain, other, max(last.Offset+1-s.rnd.Int64N(8), 0), -1)
		deleted, err := adm.DeleteRecords(ctx, offsets)
		return cmp.Or(err, deleted.Error())
	case n == 15 && s.partitions < 4:
		return s.addPartition(ctx)
	}
	return nil
}

// addPartition returns when the producer knows the new partition.
func (s *source) addPartition(ctx context.Context) error {
	s.partitions++
	grown, err := kadm.NewClient(s.client).UpdatePartitions(ctx, int(s.partitions), s.plain)
	for err = cmp.Or(err, grown.Error()); err == nil; err = pace.Sleep(ctx, 100*time.Millisecond) {
		if leader, _, _ := s.client.PartitionLeader(s.plain, s.partitions-1); leader >= 0 {
			return nil
		}
		s.client.ForceMetadataRefresh()
	}
	return err
}

func (s *source) record(topic string, partition int32) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, s.rnd.IntN(12)), Value: fmt.Append(nil, s.mark, s.rnd.Uint32())}
}

func (s *source) write(ctx context.Context, client *kgo.Client, records ...*kgo.Record) error {
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write to the source: %w", err)
	}
	for _, r := range records {
		s.written[locationOf(r)] = entryOf(r)
	}
	return nil
}

func (s *source) extendTransaction(ctx context.Context) error {
	if !s.open {
		if err := s.transactor.BeginTransaction(); err != nil {
			return err
		}
		s.open = true
	}
	return s.write(ctx, s.transactor, s.record(s.transactional, s.rnd.Int32N(2)))
}

func (s *source) endTransaction(ctx context.Context) error {
	s.open = false
	return s.transactor.EndTransaction(ctx, s.rnd.IntN(3) > 0)
}

// stopWriting ends the application, as the manual requires for a promotion without loss.
func (s *source) stopWriting(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	return s.endTransaction(ctx)
}

// whileDown stops or crashes the source, calls f, and starts the source again. The caller holds mu.
func (s *source) whileDown(f func() error) error {
	if err := s.node.Halt(s.rnd.IntN(2) == 0, s.rnd); err != nil {
		return err
	}
	return errors.Join(f(), s.node.Start())
}
