package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// steadyBytes is what the workloads steady and limited send in a second.
const steadyBytes = 15e6

func startSteadyBytes(ctx context.Context, e *env) (*load, error) {
	return startSteady(ctx, e, loading{clients: 4, linger: linger, rate: steadyBytes / e.cfg.size})
}

func steadyLatency(ctx context.Context, e *env) (figures, error) {
	l, err := startSteadyBytes(ctx, e)
	if err != nil {
		return nil, err
	}
	return e.finished(ctx, l)
}

// steadyWithCommits adds a slow raft group, which leaves a few entries in every file of the write-ahead log.
func steadyWithCommits(ctx context.Context, e *env) (figures, error) {
	commit := func(ctx context.Context) error {
		return e.client.adm.CommitAllOffsets(ctx, "steady", kadm.Offsets{topic: {0: {Topic: topic, LeaderEpoch: -1}}})
	}
	if err := eventually(ctx, time.Minute, func() error { return commit(ctx) }); err != nil {
		return nil, err
	}
	committing, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() {
		var err error
		for err == nil && pass(committing, 20*time.Millisecond) == nil {
			err = commit(ctx)
		}
		ended <- err
	}()
	f, err := steadyLatency(ctx, e)
	stop()
	return f, errors.Join(err, <-ended)
}

// clientStart is how long the clients get to connect, and to load the metadata of thousands of partitions.
const clientStart = 3 * time.Second

// firstWrites has no warm-up but clientStart, so the creation of the partitions' files counts.
func firstWrites(ctx context.Context, e *env) (figures, error) {
	l, err := startSteady(ctx, e, loading{clients: 4, linger: linger, rate: 5000})
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := pass(ctx, clientStart); err != nil {
		return nil, err
	}
	f, err := e.count(ctx, l, func() error { return pass(ctx, e.cfg.round) })
	return f, errors.Join(err, l.finish(ctx))
}

// manyProducers gives each producer its own connection and one partition.
func manyProducers(ctx context.Context, e *env) (figures, error) {
	l, err := startSteady(ctx, e, loading{lanes: 1000, clients: 1000, linger: linger})
	if err != nil {
		return nil, err
	}
	return e.finished(ctx, l)
}

const compactedTopic, compactedPartitions = "compacted", 4

// steadyWhileCompacting measures from the start of a compaction until all nodes have finished it.
func steadyWhileCompacting(ctx context.Context, e *env) (figures, error) {
	if err := writeEachKeyTwice(ctx, e); err != nil {
		return nil, fmt.Errorf("fill topic %s: %w", compactedTopic, err)
	}
	l, err := startSteadyBytes(ctx, e)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.warmUp(ctx, l); err != nil {
		return nil, err
	}
	altered, err := e.client.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, compactedTopic)
	for _, r := range altered {
		err = errors.Join(err, r.Err)
	}
	if err == nil {
		err = awaitCompactions(ctx, e, 1, "raftsman_compactions_total", "raftsman_compactions_pending")
	}
	if err != nil {
		return nil, err
	}
	f, err := e.count(ctx, l, func() error {
		return awaitCompactions(ctx, e, compactedPartitions*int(e.client.replicas), "raftsman_compactions_total")
	})
	if err != nil {
		return nil, err
	}
	f["compact_s"] = e.used.Seconds
	return f, l.finish(ctx)
}

// writeEachKeyTwice fills a topic with -read-bytes, of which a compaction has to copy half.
func writeEachKeyTwice(ctx context.Context, e *env) error {
	settings := map[string]*string{"segment.bytes": new(fmt.Sprint(e.cfg.readBytes / compactedPartitions / 8))}
	if _, err := e.client.adm.CreateTopic(ctx, compactedPartitions, e.client.replicas, settings, compactedTopic); err != nil {
		return err
	}
	cl, err := e.client.dial(kgo.DefaultProduceTopic(compactedTopic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	first := kgo.AbortingFirstErrPromise(cl)
	for i := range e.cfg.readBytes >> 10 {
		cl.Produce(ctx, kgo.KeySliceRecord(fmt.Append(nil, i/2), noise[:1<<10]), first.Promise())
	}
	return first.Err()
}

// awaitCompactions waits until some metrics add up to a number, over all nodes.
func awaitCompactions(ctx context.Context, e *env, want int, metrics ...string) error {
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	for sum := 0; sum < want; {
		if err := pass(ctx, time.Second); err != nil { // scrapes take CPU from the load
			return fmt.Errorf("%d of %d compactions: %w", sum, want, err)
		}
		sum = 0
		for _, node := range e.ps.nodes() {
			values, err := scrape(ctx, node.metrics)
			if err != nil {
				return err
			}
			for _, name := range metrics {
				sum += int(values[name])
			}
		}
	}
	return nil
}
