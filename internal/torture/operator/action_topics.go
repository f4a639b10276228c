package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	topicNames    = 3
	maxPartitions = 10
)

// createTopic also re-creates the names of deleted topics.
func (o *operator) createTopic(ctx context.Context) error {
	for _, i := range o.rnd.Perm(topicNames) {
		if name := fmt.Sprint(o.TopicPrefix, "-ledger", i); o.ledger.topics[name] == nil {
			return o.request(ctx, o.newTopic(name))
		}
	}
	return torture.ErrNotNow
}

func (o *operator) newTopic(name string) *topic {
	o.ledger.created++
	t := &topic{name: name, mark: fmt.Sprintf("[%s, life %d]", name, o.ledger.created), partitions: 4 + o.rnd.IntN(4), records: map[position]string{}}
	o.ledger.topics[name] = t
	return t
}

func (o *operator) deleteTopic(ctx context.Context) error {
	t, _, err := o.pickTopic(ctx)
	if err != nil {
		return err
	}
	t.deleting = true
	return o.request(ctx, t)
}

// request creates, deletes or untiers a topic, if that is not confirmed yet.
func (o *operator) request(ctx context.Context, t *topic) (err error) {
	switch {
	case t.deleting:
		if err = o.command(ctx, "topic delete %s --yes --if-exists", t.name); err == nil {
			delete(o.ledger.topics, t.name)
			o.ledger.deleted = append(o.ledger.deleted, t.mark)
		}
	case t.untiering:
		err = o.command(ctx, "topic alter %s -c remote.storage.enable=false -c remote.log.delete.on.disable=true --accept-loss", t.name)
	case !t.exists:
		var tiering string
		if o.Store() != nil && o.rnd.IntN(3) > 0 {
			t.tiered, tiering = true, o.randomTiering()
		}
		err = o.command(ctx, "topic create %s -p %d -r 3 -c retention.ms=-1 -c raftsman.shared=%t --if-not-exists %s", t.name, t.partitions, o.rnd.IntN(3) > 0, tiering)
		t.exists = err == nil
	}
	return err
}

func (o *operator) repeatTopicRequests(ctx context.Context) (err error) {
	for _, t := range o.ledger.sorted() {
		err = errors.Join(err, o.request(ctx, t))
	}
	return err
}

// pickTopic returns one of the operator's topics whose partitions are all placed.
func (o *operator) pickTopic(ctx context.Context) (*topic, []health.Partition, error) {
	if len(o.ledger.live()) == 0 {
		return nil, nil, torture.ErrNotNow
	}
	t := pick(o.rnd, o.ledger.live())
	partitions, err := o.partitions(ctx, t.name)
	if err == nil && (len(partitions) == 0 || len(partitions[len(partitions)-1].Replicas) == 0) {
		err = torture.ErrNotNow
	}
	return t, partitions, err
}

func (o *operator) growTopic(ctx context.Context) error {
	t, partitions, err := o.pickTopic(ctx)
	if err != nil || len(partitions) >= maxPartitions {
		return cmp.Or(err, torture.ErrNotNow)
	}
	return o.command(ctx, "topic alter %s --partitions %d", t.name, len(partitions)+1+o.rnd.IntN(2))
}

// changeFactor switches between three and four replicas.
func (o *operator) changeFactor(ctx context.Context) error {
	t, partitions, err := o.pickTopic(ctx)
	if err != nil || len(o.Nodes()) < 4 {
		return cmp.Or(err, torture.ErrNotNow)
	}
	o.factor = 4
	return o.command(ctx, "topic alter %s --replication-factor %d", t.name, 7-len(partitions[0].Replicas))
}

// transferPartition splits the partition's shard, unless the partition is alone in it.
func (o *operator) transferPartition(ctx context.Context) error {
	_, partitions, err := o.pickTopic(ctx)
	if err != nil {
		return err
	}
	p := pick(o.rnd, partitions)
	if to := slices.DeleteFunc(p.InSync, func(n int32) bool { return n == p.Replicas[0] }); len(to) > 0 {
		return o.command(ctx, "partition transfer %s --to %d --no-wait", p.TP(), pick(o.rnd, to))
	}
	return torture.ErrNotNow
}
