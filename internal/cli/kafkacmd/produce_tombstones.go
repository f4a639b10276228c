package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

const (
	maxDeletedBytes = 64 << 20               // of the keys that a command remembers
	keyScanSilence  = 500 * time.Millisecond // without a record, before it is checked whether any is left
)

// deletedKeys are the keys whose last line was a tombstone without a partition. Such a tombstone goes where Java's
// client puts its key. Other clients, and a topic that has grown, may have the key in other partitions.
type deletedKeys struct {
	keys      map[string]bool
	bytes     int
	forgotten bool // there were too many
}

// note takes each record that is sent. It does nothing for nil deletedKeys.
func (d *deletedKeys) note(r *kgo.Record) {
	const overhead = 64
	switch {
	case d == nil, r.Key == nil:
	case r.Value != nil:
		delete(d.keys, string(r.Key))
	case d.bytes >= maxDeletedBytes:
		d.forgotten = true
	default:
		d.keys[string(r.Key)] = true
		d.bytes += len(r.Key) + overhead
	}
}

// deleteElsewhere reads the topic, and writes a tombstone to each other partition in which a deleted key has a value.
func (p *produceFlags) deleteElsewhere(cmd *cobra.Command, in *input, deleted *deletedKeys) error {
	if deleted == nil || len(deleted.keys) == 0 {
		return nil
	}
	notes := cmd.ErrOrStderr()
	if deleted.forgotten {
		output.Warnf(notes, "only the first %d deleted keys are looked for in other partitions: split the input", len(deleted.keys))
	}
	client, err := p.kafka.Connect(cmd, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.KeepControlRecords(), kgo.FetchMaxWait(keyScanSilence))
	if err != nil {
		return err
	}
	defer client.Close()
	stop := output.Live(notes, func() string { return "looking for the deleted keys in other partitions" })
	tombstones, err := p.misplacedKeys(cmd.Context(), client, in, deleted.keys)
	stop()
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		output.Warnf(notes, "you may not read the topic, so the deleted keys were not looked for in other partitions, where kcat or librdkafka may have put them")
		return nil
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(cmd.Context(), p.timeout)
		defer cancel()
		err = client.ProduceSync(ctx, tombstones...).FirstErr()
	}
	if err != nil {
		return fmt.Errorf("all lines were written, but other partitions may still have the deleted keys: %w; produce the tombstones again", err)
	}
	if len(tombstones) > 0 {
		fmt.Fprintf(notes, "note: wrote %s to other partitions that had the keys\n", output.Plural(len(tombstones), "more tombstone", "more tombstones"))
	}
	return nil
}

// misplacedKeys returns the tombstones that are missing. It fails after --timeout without progress.
func (p *produceFlags) misplacedKeys(ctx context.Context, client *kgo.Client, in *input, keys map[string]bool) (tombstones []*kgo.Record, _ error) {
	next, ends, err := p.consumeAll(ctx, client, in)
	if err != nil {
		return nil, err
	}
	type placedKey struct {
		partition int32
		key       string
	}
	found := make(map[placedKey]bool)
	usual := kgo.StickyKeyPartitioner(nil).ForTopic(in.topic)
	for moved := time.Now(); len(next) > 0; {
		before := maps.Clone(next)
		short, cancel := context.WithTimeout(ctx, keyScanSilence)
		fetches := client.PollFetches(short)
		cancel()
		for r := range fetches.RecordsAll() {
			if _, unread := next[r.Partition]; !unread {
				continue
			}
			next[r.Partition] = r.Offset + 1
			deleted := r.Key != nil && r.Value != nil && !r.Attrs.IsControl() && keys[string(r.Key)]
			if deleted && usual.Partition(r, int(in.partitions)) != int(r.Partition) {
				found[placedKey{partition: r.Partition, key: string(r.Key)}] = true
			}
		}
		if fetches.NumRecords() == 0 {
			clientutil.Skip(ctx, client, in.topic, next, false)
		}
		switch err := fetches.Err(); {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return nil, err
		case ctx.Err() != nil:
			return nil, errInterrupted
		case !maps.Equal(before, next):
			moved = time.Now()
		case time.Since(moved) > p.timeout:
			return nil, fmt.Errorf("%s could not be read", output.Plural(len(next), "partition", "partitions"))
		}
		for partition, offset := range next {
			if offset >= ends[partition] {
				delete(next, partition)
				client.PauseFetchPartitions(map[string][]int32{in.topic: {partition}})
			}
		}
	}
	for k := range found {
		tombstones = append(tombstones, &kgo.Record{Topic: in.topic, Partition: k.partition, Key: []byte(k.key)})
	}
	return tombstones, nil
}

// consumeAll has the client read the partitions that have records, and returns where they start and end now.
func (p *produceFlags) consumeAll(ctx context.Context, client *kgo.Client, in *input) (starts, ends map[int32]int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	limits, err := clientutil.LimitsOf(ctx, kadm.NewClient(client), clientutil.Where{}, []string{in.topic})
	if err != nil {
		return nil, nil, err
	}
	starts = make(map[int32]int64)
	ends = make(map[int32]int64)
	from := make(map[int32]kgo.Offset)
	for partition := range in.partitions {
		start, err := limits.Place(clientutil.Where{Kind: clientutil.ToEarliest}, in.topic, partition)
		if err != nil {
			return nil, nil, err
		}
		if end := limits.Ends[in.topic][partition].Offset; start < end {
			starts[partition] = start
			ends[partition] = end
			from[partition] = kgo.NewOffset().At(start)
		}
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{in.topic: from})
	return starts, ends, nil
}
