//go:build simulation

package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	yardstickPartitions = 3
	// Each shrinking topic gets bulkRecords. Together they exceed the simulation's write-ahead log.
	bulkRecords, bulkRecordBytes = 96, 64 << 10
)

// A yardstick is all that clients get from a cluster while one node is stopped. They must get the same
// while that node, the victim, has any lasting fault. The next inspection deletes its topics.
type yardstick struct {
	*operator
	victim torture.Node

	local, evicted *topic   // have old records
	shrinking      []*topic // by eviction, retention and compaction
	// The victim coordinates these, if it coordinates any. idleGroup has committed before the fault.
	group, idleGroup, queue, transactor string
}

// newYardstick chooses a victim that leads some of the yardstick's partitions and follows others, and
// that has none of their records in memory. In a cluster of three it is also the controller.
func (o *operator) newYardstick(ctx context.Context) (*yardstick, error) {
	y := &yardstick{operator: o}
	if err := y.createTopics(ctx); err != nil {
		return nil, err
	}
	partitions, err := o.partitions(ctx, y.local.name)
	if err != nil {
		return nil, err
	}
	id := pick(o.rnd, partitions).Leader
	y.victim = o.Nodes()[max(0, slices.IndexFunc(o.Nodes(), func(n torture.Node) bool { return n.ID() == id }))]
	if err := errors.Join(y.victim.Halt(false, o.rnd), y.victim.Start()); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{o.followRemedies, y.electVictim, y.chooseCoordinated, y.prepareGroups, o.followRemedies} {
		if err := o.await(ctx, step); err != nil {
			return nil, err
		}
	}
	return y, nil
}

func (y *yardstick) createTopics(ctx context.Context) (err error) {
	create := func(name, settings string) *topic {
		t := y.newTopic(y.TopicPrefix + "-" + name)
		t.partitions, t.deleting = yardstickPartitions, true
		if err == nil {
			err = y.command(ctx, "topic create %s -p %d -r 3 -c retention.ms=-1 -c segment.ms=1000 -c segment.bytes=%d %s", t.name, t.partitions, 4*bulkRecordBytes, settings)
		}
		return t
	}
	const evicting = "-c remote.storage.enable=true -c local.retention.bytes=0"
	y.local, y.evicted = create("local", ""), create("evicted", evicting)
	y.shrinking = []*topic{create("evicting", evicting), create("expiring", "-c retention.bytes=1"), create("compacting", "-c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01")}
	for range 3 { // segments
		if err == nil {
			err = cmp.Or(y.exercise(ctx, y.local), y.exercise(ctx, y.evicted), pace.Sleep(ctx, 1500*time.Millisecond))
		}
	}
	if err != nil {
		return err
	}
	return y.awaitOffset(ctx, y.evicted, "evicted", (*kadm.Client).ListLocalLogStartOffsets, y.evicted.ends()[0]-1)
}

// electVictim has the other nodes campaign again.
func (y *yardstick) electVictim(ctx context.Context) error {
	if len(y.Nodes()) > 3 {
		return nil
	}
	etcd, _ := y.Etcd()
	candidates, err := etcd.Get(ctx, y.etcdPrefix()+"leader/", clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	if err != nil {
		return err
	}
	own := y.leases(ctx, []torture.Node{y.victim})[y.victim.ID()]
	for _, kv := range candidates.Kvs {
		if kv.Lease == own {
			return nil
		}
		if _, err := etcd.Delete(ctx, string(kv.Key)); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s does not campaign", y.victim)
}

// chooseCoordinated waits until the victim leads again, and then picks the names.
func (y *yardstick) chooseCoordinated(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := y.producer(ctx)
	if err != nil {
		return err
	}
	adm := kadm.NewClient(client)
	if _, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "transaction.state.log.num.partitions", Value: new(fmt.Sprint(yardstickPartitions))}}); err != nil {
		return err
	}
	if err := y.awaitPreferredLeaders(ctx); err != nil {
		return err
	}
	choose := func(name *string, role string, find func(context.Context, ...string) kadm.FindCoordinatorResponses) error {
		var names []string
		for i := range 16 {
			names = append(names, fmt.Sprint(y.TopicPrefix, "-", role, i))
		}
		found := find(ctx, names...)
		*name = names[max(0, slices.IndexFunc(names, func(n string) bool { return found[n].NodeID == y.victim.ID() }))]
		return found.Error()
	}
	return cmp.Or(choose(&y.group, "group", adm.FindGroupCoordinators), choose(&y.idleGroup, "idle", adm.FindGroupCoordinators),
		choose(&y.queue, "queue", adm.FindGroupCoordinators), choose(&y.transactor, "transactor", adm.FindTxnCoordinators))
}

// awaitPreferredLeaders gives leaderships some time to return to the victim.
func (y *yardstick) awaitPreferredLeaders(ctx context.Context) error {
	for range 20 {
		all, err := y.partitions(ctx, "")
		if err != nil || !slices.ContainsFunc(all, func(p health.Partition) bool {
			return len(p.Replicas) > 0 && p.Replicas[0] == y.victim.ID() && p.Leader != y.victim.ID()
		}) {
			return err
		}
		_ = pace.Sleep(ctx, time.Second) // the next request fails with ctx
	}
	return nil
}

// prepareGroups reads no records, which would bring them into the victim's memory.
func (y *yardstick) prepareGroups(ctx context.Context) error {
	client, err := y.Kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	var offsets kadm.Offsets
	for p := range int32(yardstickPartitions) {
		offsets.AddOffset(y.local.name, p, 1, -1)
	}
	return cmp.Or(y.command(ctx, "group config set %s share.auto.offset.reset=earliest", y.queue), kadm.NewClient(client).CommitAllOffsets(ctx, y.idleGroup, offsets))
}

// A demand is one thing that clients need.
type demand struct {
	what    string
	changes bool // it needs etcd
	timeout time.Duration
	do      func(context.Context) error
}

func (y *yardstick) demands() []demand {
	useEvicted := func(ctx context.Context) error { return y.writeAndRead(ctx, y.evicted, yardstickPartitions) }
	return []demand{
		{"use a local topic", false, patience, func(ctx context.Context) error { return y.writeAndRead(ctx, y.local, yardstickPartitions) }},
		{"use an evicted topic", false, patience, useEvicted},
		{"enter at each ready node", false, patience, func(ctx context.Context) error { return y.enterAtReadyNodes(ctx, y.local) }},
		{"use a group and a queue", false, patience, func(ctx context.Context) error { return y.consume(ctx, y.local) }},
		{"commit a transaction", false, patience, y.transact},
		{"use a new topic", true, 2 * patience, y.useNewTopic},
		{"write in bulk", false, patience, y.writeBulk},
		// A leader keeps the segments of a snapshot transfer until that has made no progress for two minutes.
		{"free the disks", false, 4 * patience, y.awaitShrinking},
		{"read what was evicted meanwhile", false, patience, useEvicted},
		{"find an idle group's offsets", false, patience, y.findIdleOffsets},
	}
}

// useNewTopic creates a topic, and uses it in every way.
func (y *yardstick) useNewTopic(ctx context.Context) error {
	t := y.newTopic(fmt.Sprint(y.TopicPrefix, "-new", y.ledger.created))
	t.partitions, t.deleting = yardstickPartitions, true
	// Without the victim, a small node may have to take a replica. If it is full, the refusal is right.
	needsSmall, full := len(y.large()) <= 3 && len(y.large()) < len(y.Nodes()), false
	err := y.await(ctx, func(ctx context.Context) error {
		err := y.command(ctx, "topic create %s -p %d -r 3 --if-not-exists", t.name, t.partitions)
		if full = needsSmall && err != nil && strings.Contains(err.Error(), "--max-replicas"); full {
			return nil
		}
		return err
	})
	if err != nil || full {
		return err
	}
	if err := y.writeAndRead(ctx, t, t.partitions); err != nil {
		return err
	}
	if err := y.enterAtReadyNodes(ctx, t); err != nil {
		return err
	}
	return y.consume(ctx, t)
}

func (y *yardstick) consume(ctx context.Context, t *topic) error {
	if err := y.consumeInGroup(ctx, y.group, t); err != nil {
		return err
	}
	return y.consumeInQueue(ctx, t)
}

func (y *yardstick) consumeInGroup(ctx context.Context, group string, t *topic) error {
	client, err := y.member(ctx, kgo.ConsumeTopics(t.name), kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	defer client.Close()
	if err := t.readBack(ctx, client); err != nil {
		return fmt.Errorf("group %s: %w", group, err)
	}
	return y.await(ctx, client.CommitUncommittedOffsets)
}

func (y *yardstick) consumeInQueue(ctx context.Context, t *topic) error {
	client, err := y.member(ctx, kgo.ConsumeTopics(t.name), kgo.ShareGroup(y.queue))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := t.readBack(ctx, client); err != nil {
		return fmt.Errorf("queue %s: %w", y.queue, err)
	}
	client.MarkAcks(kgo.AckAccept)
	return client.FlushAcks(ctx)
}

// member returns a client whose Close does not wait for a coordinator after ctx has ended.
func (y *yardstick) member(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return y.Kafka(append(opts, kgo.WithContext(ctx))...)
}

func (y *yardstick) transact(ctx context.Context) error {
	return y.await(ctx, func(ctx context.Context) error {
		client, err := y.producer(ctx, kgo.TransactionalID(y.transactor))
		if err != nil {
			return err
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, y.records(yardstickPartitions, 0)...).FirstErr(); err != nil {
			return err
		}
		return client.EndTransaction(ctx, kgo.TryCommit)
	})
}

// records returns n records for each shrinking topic.
func (y *yardstick) records(n, padding int) (all []*kgo.Record) {
	for _, t := range y.shrinking {
		value := append([]byte(t.mark), make([]byte, padding)...)
		for i := range int32(n) {
			all = append(all, &kgo.Record{Topic: t.name, Partition: i % yardstickPartitions, Key: []byte("key"), Value: value})
		}
	}
	return all
}

func (y *yardstick) writeBulk(ctx context.Context) error {
	client, err := y.producer(ctx, kgo.ProducerBatchMaxBytes(2*bulkRecordBytes))
	if err != nil {
		return err
	}
	return client.ProduceSync(ctx, y.records(bulkRecords, bulkRecordBytes)...).FirstErr()
}

// awaitShrinking waits until the other nodes have removed most of what writeBulk wrote. Producers go on meanwhile.
func (y *yardstick) awaitShrinking(ctx context.Context) error {
	client, err := y.producer(ctx)
	if err != nil {
		return err
	}
	var kept error
	err = y.await(ctx, func(ctx context.Context) error {
		if err := client.ProduceSync(ctx, y.records(yardstickPartitions, 0)...).FirstErr(); err != nil {
			return err
		}
		kept = nil
		for _, n := range y.Nodes() {
			if n != y.victim {
				kept = cmp.Or(kept, y.findBulk(n))
			}
		}
		return kept
	})
	return cmp.Or(kept, err)
}

// findBulk returns an error if a node's segments still have a third of a shrinking topic.
func (y *yardstick) findBulk(n torture.Node) error {
	sizes := map[*topic]int64{}
	visitFiles(n.Disk().FS, vfs.Join(n.Disk().Dir, "partitions"), func(f vfs.File, size int64) {
		head := make([]byte, 256)
		if path.Ext(f.Name()) != ".log" || size < bulkRecordBytes {
			return
		}
		_, _ = f.ReadAt(head, 0) // a segment that was just removed has no mark
		if i := slices.IndexFunc(y.shrinking, func(t *topic) bool { return bytes.Contains(head, []byte(t.mark)) }); i >= 0 {
			sizes[y.shrinking[i]] += size
		}
	})
	for _, t := range y.shrinking {
		if sizes[t] > bulkRecords*bulkRecordBytes/3 {
			return fmt.Errorf("%s keeps %d KiB of %s", n, sizes[t]>>10, t.name)
		}
	}
	return nil
}

// visitFiles skips what the node removes meanwhile.
func visitFiles(fsys vfs.FS, dir string, visit func(f vfs.File, size int64)) {
	names, _ := fsys.List(dir)
	for _, name := range names {
		name = vfs.Join(dir, name)
		if info, err := fsys.Stat(name); err == nil && info.IsDir() {
			visitFiles(fsys, name, visit)
		} else if f, failed := fsys.Open(name); err == nil && failed == nil {
			visit(f, info.Size())
			f.Close()
		}
	}
}

func (y *yardstick) findIdleOffsets(ctx context.Context) error {
	client, err := y.producer(ctx)
	if err != nil {
		return err
	}
	var offsets kadm.OffsetResponses
	err = y.await(ctx, func(ctx context.Context) (err error) {
		offsets, err = kadm.NewClient(client).FetchOffsets(ctx, y.idleGroup)
		return unlessNoGroup(cmp.Or(err, offsets.Error()))
	})
	if err == nil && len(offsets[y.local.name]) < yardstickPartitions {
		return violation{deletionIsDue, fmt.Errorf("group %s has lost its offsets", y.idleGroup)}
	}
	return err
}

// findCost returns what the victim's fault has cost: a copy, or a job that the other nodes do.
func (y *yardstick) findCost(ctx context.Context, via torture.Node) error {
	var all []health.Partition
	if err := y.Get(ctx, via, "/partitions", &all); err != nil {
		return err
	}
	for _, p := range all {
		if slices.Contains(p.Replicas, y.victim.ID()) && !slices.Contains(p.InSync, y.victim.ID()) {
			return fmt.Errorf("its copy of %s is not in sync", p.TP())
		}
		if len(p.Replicas) > 0 && p.Replicas[0] == y.victim.ID() && p.Leader != y.victim.ID() {
			return fmt.Errorf("it does not lead %s", p.TP())
		}
	}
	return y.findBulk(y.victim)
}

// findUnnamedCost returns an error if a well node's health does not name the victim, although its fault has a cost.
func (y *yardstick) findUnnamedCost(ctx context.Context, via torture.Node) error {
	cost := y.findCost(ctx, via)
	if cost == nil {
		return nil
	}
	var report health.Report
	if err := y.Get(ctx, via, "/health.json", &report); err != nil {
		return err
	}
	if slices.ContainsFunc(report.Findings, func(f health.Finding) bool { return slices.Contains(f.Nodes, y.victim.ID()) }) {
		return nil
	}
	return fmt.Errorf("the health of %s does not name %s, although %w", via, y.victim, cost)
}
