package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A flood is larger than a simulated node's write-ahead log, and its topic retains a part of it.
const floodRecords, floodRecordBytes, floodRetained = 400, 50 << 10, 80

// flood writes to a topic with retention by size as fast as it can, either while a node is away or with
// min.insync.replicas=3. Retention must remove the oldest records, and no more than it may.
func (o *operator) flood(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*o.Timeout)
	defer cancel()
	t, inSync := o.newTopic(o.TopicPrefix+"-flood"), 2+o.rnd.IntN(2)
	t.partitions, t.deleting = 1, true // the inspection deletes it
	err := o.command(ctx, "topic create %s -p 1 -r 3 -c segment.bytes=1048576 -c retention.bytes=%d -c min.insync.replicas=%d -c raftsman.shared=%t",
		t.name, floodRetained*floodRecordBytes, inSync, o.rnd.IntN(2) == 0)
	if err != nil {
		return err
	}
	client, err := o.producer(ctx)
	if err = cmp.Or(err, o.exercise(ctx, t), o.await(ctx, o.followRemedies)); err != nil {
		return err
	}
	back := func() error { return nil }
	if n := pick(o.rnd, o.Nodes()); inSync == 2 {
		if err := n.Halt(o.rnd.IntN(2) == 0, o.rnd); err != nil {
			return err
		}
		back = n.Start
	}
	newest := int64(floodRecords - o.rnd.IntN(floodRetained/2))
	if err := errors.Join(t.writeFlood(ctx, client, newest), back()); err != nil {
		return err
	}
	if err := o.await(ctx, func(ctx context.Context) error { return t.findRetained(ctx, kadm.NewClient(client), newest) }); err != nil {
		return violates(requestsHold, err)
	}
	t.starts = map[int32]int64{0: floodRecords - floodRetained + 2} // the limit includes the batches' headers
	return cmp.Or(o.await(ctx, o.followRemedies), t.checkStart(ctx, kadm.NewClient(client)), o.exercise(ctx, t))
}

// checkStart returns an error if retention has removed more of the first partition than t.starts allows.
func (t *topic) checkStart(ctx context.Context, adm *kadm.Client) error {
	starts, _ := adm.ListStartOffsets(ctx, t.name) // reading the records back also checks it
	if got := starts[t.name][0].Offset; got > t.starts[0] {
		return violates(deletionIsDue, fmt.Errorf("%s starts at offset %d, and must retain those from %d", t.name, got, t.starts[0]))
	}
	return nil
}

// writeFlood writes the offsets from 1 on, and gives one of them the highest timestamp.
func (t *topic) writeFlood(ctx context.Context, client *kgo.Client, newest int64) error {
	var records []*kgo.Record
	for i := range floodRecords {
		records = append(records, &kgo.Record{Topic: t.name, Timestamp: time.Now(), Value: fmt.Append(nil, t.mark, i, strings.Repeat(".", floodRecordBytes))})
	}
	records[newest-1].Timestamp = time.Now().Add(time.Second)
	for _, r := range client.ProduceSync(ctx, records...) {
		if r.Err != nil {
			return violates(partitionsWork, fmt.Errorf("write to %s: %w", t.name, r.Err))
		}
		if err := t.acknowledge(position{0, r.Record.Offset}, string(r.Record.Value)); err != nil {
			return err
		}
	}
	return nil
}

// findRetained returns an error until retention has removed most of a flood, and a search finds its newest record.
func (t *topic) findRetained(ctx context.Context, adm *kadm.Client, newest int64) error {
	starts, err := adm.ListStartOffsets(ctx, t.name)
	found, failed := adm.ListMaxTimestampOffsets(ctx, t.name)
	if err := errors.Join(err, failed, starts.Error(), found.Error()); err != nil {
		return err
	}
	if start := starts[t.name][0].Offset; start < floodRecords-2*floodRetained {
		return fmt.Errorf("%s starts at offset %d of %d, although it retains only %d records", t.name, start, floodRecords, floodRetained)
	}
	if got := found[t.name][0].Offset; got != newest {
		return fmt.Errorf("the highest timestamp of %s is found at offset %d, want %d", t.name, got, newest)
	}
	return nil
}
