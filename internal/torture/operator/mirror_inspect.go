//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// localKey is the key of the records that are written to the copy.
const localKey = "local"

// mirrorStatus also notes halts. The source gives no cause for one.
func (o *operator) mirrorStatus(ctx context.Context) (status report.Mirror, err error) {
	err = o.Get(ctx, o.Nodes()[0], "/mirrors/"+mirrorName+"?partitions=true", &status)
	for tp, p := range partitionsOf(status) {
		if p.State == report.Halted {
			return status, o.mirror.fail(violates(mirrorsRun, fmt.Errorf("%s has halted: %s", tp, p.Reason)))
		}
	}
	return status, err
}

func partitionsOf(status report.Mirror) map[cluster.TopicPartition]report.Partition {
	all := map[cluster.TopicPartition]report.Partition{}
	for _, t := range status.Topics {
		for _, p := range t.Partitions {
			all[cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}] = p
		}
	}
	return all
}

// probe tries to write to the copy, and looks at the group's offset. It runs during faults, so it
// ignores failed requests.
func (m *mirror) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	tp := cluster.TopicPartition{Topic: m.topics()[rand.IntN(len(m.topics()))]}
	if m.writeLocally(ctx, m.local, tp) == nil && !m.promoting.Load() {
		return violates(mirrorsRefuse, fmt.Errorf("%s has accepted a record before its promotion", tp))
	}
	synced := m.synced.Load()
	offset, err := m.localOffset(ctx)
	if err != nil || offset == 0 {
		return nil
	}
	needed := map[string]int64{m.plain: offset}
	ends, _ := kadm.NewClient(m.local).ListEndOffsets(ctx, m.plain, m.compacted)
	if !m.promoting.Load() { // a forced promotion ends each partition where it is
		output, committed := m.outputs.Load(offset)
		if !committed {
			return violates(offsetsFollow, fmt.Errorf("the group has offset %d, which it never committed at the source", offset))
		}
		if synced { // offsets need not wait for a first copy
			needed[m.compacted] = output.(int64)
		}
	}
	for topic, want := range needed {
		if end, ok := ends.Lookup(topic, 0); ok && end.Err == nil && end.Offset < want {
			return violates(offsetsFollow, fmt.Errorf("the group's offset %d needs %s/0 up to offset %d, but the copy ends at %d", offset, topic, want, end.Offset))
		}
	}
	return nil
}

// localOffset returns the group's offset in the cluster under test, or 0.
func (m *mirror) localOffset(ctx context.Context) (int64, error) {
	offsets, err := kadm.NewClient(m.local).FetchOffsets(ctx, m.group)
	return max(offsets[m.plain][0].At, 0), cmp.Or(err, offsets.Error())
}

func (m *mirror) writeLocally(ctx context.Context, client *kgo.Client, tp cluster.TopicPartition) error {
	r := &kgo.Record{Topic: tp.Topic, Partition: tp.Partition, Key: []byte(localKey), Value: fmt.Append(nil, m.mark, len(m.own))}
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return fmt.Errorf("write to %s: %w", tp, err)
	}
	m.own[locationOf(r)] = entryOf(r)
	return nil
}

// inspectMirror compares the copy with the source. It then uses and deletes a promoted one.
func (o *operator) inspectMirror(ctx context.Context) error {
	m := o.mirror
	if m == nil {
		return nil
	}
	if err := m.failure.Load(); err != nil {
		return *err
	}
	if !m.promoting.Load() {
		m.mu.Lock()
		defer m.mu.Unlock()
		return o.awaitCopy(ctx)
	}
	if err := cmp.Or(m.stopWriting(ctx), o.usePromoted(ctx)); err != nil {
		return err
	}
	o.Record(fmt.Sprintf("checked promotions (forced: %t)", m.forced), "", nil)
	for _, name := range m.topics() {
		o.ledger.topics[name] = &topic{name: name, mark: m.mark, deleting: true}
	}
	return errors.Join(o.removeSource(), o.await(ctx, o.repeatTopicRequests))
}

// awaitCopy waits until a running mirror has everything. The caller keeps the application from writing.
func (o *operator) awaitCopy(ctx context.Context) error {
	return violates(mirrorsMatch, o.await(ctx, func(ctx context.Context) error {
		status, err := o.mirrorStatus(ctx)
		if err != nil || status.Lag == nil || *status.Lag > 0 {
			return cmp.Or(err, violates(mirrorsRun, fmt.Errorf("the mirror does not catch up: %+v", status)))
		}
		if err = o.mirror.compare(ctx, nil); err == nil {
			o.mirror.synced.Store(true)
		}
		return err
	}))
}

// usePromoted writes to each partition before and after the mirror's deletion, and compares them.
func (o *operator) usePromoted(ctx context.Context) error {
	o.probing.Lock()
	defer o.probing.Unlock()
	var promoted map[cluster.TopicPartition]report.Partition
	err := o.await(ctx, func(ctx context.Context) error {
		status, err := o.mirrorStatus(ctx)
		if promoted = partitionsOf(status); len(promoted) == 0 || status.States[report.Promoted] != len(promoted) {
			return cmp.Or(err, fmt.Errorf("the partitions of the promoted mirror are %v", status.States))
		}
		return err
	})
	if err != nil {
		return violates(operationsEnd, err)
	}
	write := func() error {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		client, err := o.producer(ctx)
		for tp := range promoted {
			if err == nil {
				err = o.mirror.writeLocally(ctx, client, tp)
			}
		}
		return violates(partitionsWork, err)
	}
	if err := cmp.Or(write(), o.command(ctx, "mirror delete %s --yes", mirrorName), write()); err != nil {
		return err
	}
	return violates(mirrorsMatch, o.await(ctx, func(ctx context.Context) error { return o.mirror.compare(ctx, promoted) }))
}
