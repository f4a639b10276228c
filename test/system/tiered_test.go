//go:build system

package system

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/testkit/testminio"
)

const (
	tieredTopic      = "history"
	tieredVolume     = 256 * mebi
	tieredMemory     = 1 << 30
	tieredPartitions = 4
	tieredRecordSize = 16 << 10
	tieredRecords    = 5 * tieredVolume / tieredRecordSize
	tieredEnd        = tieredRecords / tieredPartitions // of each partition
	tieredTimeout    = 5 * time.Minute
)

// TestTieredStorage writes a topic of five times a node's volume and reads it back, while nodes and
// MinIO are killed. The topic's only setting is the one that enables tiering.
func TestTieredStorage(t *testing.T) {
	store, err := testminio.Start(t.Context(), mustRun(t, 20*time.Minute, "../install-minio.sh"), diskDir(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Kill)
	c := tieredCluster{startConfined(t, tieredVolume, tieredMemory, testminio.NodeEnv(), testminio.NodeFlags(store.Addr)), store}
	waitFor(t, "the topic's creation", time.Minute, func() bool {
		out, err := c.raftsman("topic", "create", tieredTopic, "--partitions", fmt.Sprint(tieredPartitions), "--config", "remote.storage.enable=true")
		if err != nil {
			t.Log(out) // the nodes may not have registered the store yet
		}
		return err == nil
	})

	c.withKills("written", c.writeAll)
	c.withKills("read", c.readAll)
	c.readCold(500)

	c.healthy(0)
	out, code := c.operator("cluster", "verify", "--quiet")
	if t.Log(out); code != 0 {
		t.Errorf("cluster verify exited with %d", code)
	}
	c.logPeaks("at the end")
}

type tieredCluster struct {
	confined
	store *testminio.Server
}

// A tieredPass writes or reads the whole topic, and calls next before each record.
type tieredPass func(ctx context.Context, next func()) error

// withKills kills a leader, MinIO and another leader during a pass.
func (c tieredCluster) withKills(what string, run tieredPass) {
	var victim int
	killLeader := func() {
		waitFor(c.t, "a leader", time.Minute, func() bool { victim = c.leader(tieredTopic, 0); return victim > 0 })
		c.kill(victim)
	}
	restart := func() { c.Node(victim).MustStart() }
	// MinIO's outage has more records before the next step than the volumes or the caches can hold.
	const tenth = tieredRecords / 10
	steps := map[int64]func(){1 * tenth: killLeader, 2 * tenth: restart, 3 * tenth: c.interruptStore, 7 * tenth: killLeader, 8 * tenth: restart}

	// The pass runs on during a step, but not beyond the next one: none may come too late.
	ctx, cancel := context.WithTimeout(c.t.Context(), tieredTimeout)
	defer cancel()
	due, began := make(chan func()), time.Now()
	var running errgroup.Group
	var records atomic.Int64
	running.Go(func() error {
		defer close(due)
		return run(ctx, func() {
			if step := steps[records.Add(1)]; step != nil {
				select {
				case due <- step:
				case <-ctx.Done():
				}
			}
		})
	})
	for step := range due {
		c.t.Logf("%d MiB %s after %v", records.Load()*tieredRecordSize/mebi, what, time.Since(began).Round(time.Second))
		step()
	}
	if err := running.Wait(); err != nil {
		c.t.Fatalf("%d of %d records were %s: %v", records.Load(), tieredRecords, what, err)
	}
	c.t.Logf("all %s after %v", what, time.Since(began).Round(time.Second))
	c.WaitReady(victim)
}

// interruptStore kills MinIO, and starts it again when a node has missed it.
func (c tieredCluster) interruptStore() {
	before := c.storeErrors()
	c.store.Kill()
	waitFor(c.t, "a node to log that MinIO is down", 2*time.Minute, func() bool { return c.storeErrors() > before })
	if err := c.store.Start(); err != nil {
		c.t.Fatal(err)
	}
}

func (c tieredCluster) storeErrors() (n int) {
	for _, p := range c.Nodes {
		n += strings.Count(p.Output(), "a request to tiered storage failed")
	}
	return n
}

func tieredValue(partition int32, offset int64) []byte {
	return value(uint64(offset*tieredPartitions+int64(partition)), tieredRecordSize-8)
}

// dial returns a client that retries within a second, to keep the test short.
func (c tieredCluster) dial(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(c.Kafka...), kgo.MetadataMinAge(250*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))...)
}

func (c tieredCluster) writeAll(ctx context.Context, next func()) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	client, err := c.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1000))
	if err != nil {
		return err
	}
	defer client.Close()
	for n := int64(0); n < tieredRecords && ctx.Err() == nil; n++ {
		next()
		partition := int32(n % tieredPartitions)
		client.Produce(ctx, &kgo.Record{Topic: tieredTopic, Partition: partition, Value: tieredValue(partition, n/tieredPartitions)}, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
	}
	_ = client.Flush(ctx) // it fails only with ctx
	return context.Cause(ctx)
}

func (c tieredCluster) readAll(ctx context.Context, next func()) error {
	from := make(map[int32]int64)
	for p := range int32(tieredPartitions) {
		from[p] = 0
	}
	return c.readFrom(ctx, from, tieredRecords, next)
}

// readFrom checks the order and the bytes of so many records. An offset out of range is an error.
func (c tieredCluster) readFrom(ctx context.Context, offsets map[int32]int64, records int, next func()) error {
	from := make(map[int32]kgo.Offset)
	for p, offset := range offsets {
		from[p] = kgo.NewOffset().At(offset)
	}
	client, err := c.dial(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{tieredTopic: from}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	for records > 0 {
		fetches := client.PollRecords(ctx, records)
		for _, f := range fetches.Errors() {
			if !kerr.IsRetriable(f.Err) {
				return fmt.Errorf("read at %v: %w", offsets, f.Err)
			}
		}
		for _, r := range fetches.Records() {
			if next(); r.Offset != offsets[r.Partition] || !bytes.Equal(r.Value, tieredValue(r.Partition, r.Offset)) {
				return fmt.Errorf("partition %d: the record at offset %d is not the one written to offset %d", r.Partition, r.Offset, offsets[r.Partition])
			}
			offsets[r.Partition]++
			records--
		}
	}
	return nil
}

// readCold starts readers at once, spread over the four fifths of the topic that no volume can hold.
// Each needs several fetches.
func (c tieredCluster) readCold(readers int) {
	const records = 3 * mebi / tieredRecordSize
	ctx, cancel := context.WithTimeout(c.t.Context(), tieredTimeout)
	defer cancel()
	began, took := time.Now(), make([]time.Duration, readers)
	var all errgroup.Group
	for i := range readers {
		all.Go(func() error {
			defer func() { took[i] = time.Since(began).Round(time.Millisecond) }()
			return c.readFrom(ctx, map[int32]int64{int32(i % tieredPartitions): int64(i * (tieredEnd * 4 / 5) / readers)}, records, func() {})
		})
	}
	err := all.Wait()
	if c.logPeaks("after the cold readers"); err != nil {
		c.t.Fatal(err)
	}
	c.t.Logf("%d cold readers read %d records each: half of them within %v, all within %v", readers, records, median(took), slices.Max(took))
}
