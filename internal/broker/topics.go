package broker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
)

// CreateTopics implements backend.Administration.
func (b *Broker) CreateTopics(ctx context.Context, specs []backend.CreateTopicSpec) []backend.CreatedTopic {
	made := make([]backend.CreatedTopic, len(specs))
	var topics []cluster.NewTopic
	var at []int
	room, tiering := b.capacity(), b.tieringRules(ctx)
	for i, spec := range specs {
		t, err := b.newTopic(ctx, spec, tiering)
		if _, exists := b.Store.View().Topics.Lookup(spec.Name); err == nil && !exists {
			err = b.clusterError(room.Take(int(t.Partitions), int(t.ReplicationFactor)))
		}
		if err != nil || spec.ValidateOnly {
			// Applications that create their topics at every start expect only this error.
			err = cmp.Or(b.wouldExist(spec.Name), err)
		}
		made[i] = b.created(t, err)
		if err == nil && !spec.ValidateOnly {
			topics, at = append(topics, t), append(at, i)
		}
	}
	if len(topics) == 0 {
		return made
	}
	stored, errs, rev := b.Store.CreateTopics(ctx, topics)
	for j, i := range at {
		if errs[j] != nil {
			made[i] = backend.CreatedTopic{Err: b.createError(topics[j].Name, errs[j])}
		} else if id, err := uuid.Parse(stored[j].ID); err == nil {
			made[i].ID = id
			if topics[j].ReplicationFactor == 2 && !topics[j].Provisional {
				b.Logger.Warn("a topic with two replicas is unavailable while either node is down", "do", "use three replicas, or --raise-two-replicas", "topic", topics[j].Name)
			}
		}
	}
	b.Store.CatchUp(ctx, rev)
	return made
}

// newTopic checks a topic to create.
func (b *Broker) newTopic(ctx context.Context, spec backend.CreateTopicSpec, tiering tieringRules) (cluster.NewTopic, error) {
	t := cluster.NewTopic{Name: spec.Name, Partitions: spec.Partitions, ReplicationFactor: spec.ReplicationFactor, Config: config.Trimmed(spec.Config)}
	if t.Partitions > cluster.MaxPartitions {
		return t, backend.Errorf(kerr.InvalidPartitions, "Number of partitions: %d, at most %d are allowed.", t.Partitions, cluster.MaxPartitions)
	}
	v := b.Store.View()
	if err := checkUnreserved(v, spec); err != nil {
		return t, err
	}
	if err := cmp.Or(b.configs(v).CheckTopic(t.Config), config.CheckRegistry(t.Name, true, nil, t.Config)); err != nil {
		return t, configError(err)
	}
	if err := tiering.apply(t.Name, cluster.Topic{}, t.Config); err != nil {
		return t, configError(err)
	}
	if t.ReplicationFactor <= 0 {
		// Nodes that are down count, so that an outage does not give a topic fewer replicas.
		t.ReplicationFactor = int16(min(cluster.DefaultReplicas, b.known(v)))
		t.Provisional = t.ReplicationFactor < cluster.DefaultReplicas
	}
	if raise, _ := b.configs(v).Broker(config.RaiseTwoReplicas); raise.Value == "true" && t.ReplicationFactor == 2 && spec.Assignments == nil && b.known(v) >= 3 {
		t.ReplicationFactor = 3
	}
	if spec.Assignments != nil {
		t.Replicas = make(map[int32][]int32, len(spec.Assignments))
		for p, nodes := range spec.Assignments {
			if err := b.checkNodes(v, nodes); err != nil {
				return t, err
			}
			t.Replicas[int32(p)] = nodes
		}
	}
	rf := int(t.ReplicationFactor)
	live, reached := b.registered(ctx, rf)
	if b.enoughFor(rf, live) {
		return t, nil
	}
	if b.enoughFor(rf, reached) {
		return t, backend.Errorf(kerr.RequestTimedOut, "%d nodes can be reached, and %d of them are registered in etcd by now: try again.", reached, live)
	}
	return t, backend.Errorf(kerr.InvalidReplicationFactor, "Replication factor: %d larger than available brokers: %d.", rf, live)
}

// enoughFor says whether partitions with so many replicas can be placed while live nodes are
// registered. A minority of them may go to nodes that are away.
func (b *Broker) enoughFor(factor, live int) bool {
	return live >= factor || live > factor/2 && b.known(b.Store.View()) >= factor
}

// capacity is how many more replicas the nodes may be given.
func (b *Broker) capacity() *cluster.Capacity {
	v := b.Store.View()
	if b.MaxReplicasStrict {
		return v.Capacity(b.Peers.All()...).TakeUnplaced(v)
	}
	return v.Capacity().TakeUnplaced(v)
}

// known counts the cluster's nodes, including those that are away.
func (b *Broker) known(v *cluster.View) int {
	nodes := v.Holders()
	nodes[b.Self] = true
	for _, id := range slices.Concat(v.NodeIDList(), b.Peers.Peers()) {
		nodes[id] = true
	}
	maps.DeleteFunc(nodes, func(id int32, _ bool) bool { return v.Wishes[id].State == cluster.WishDecommissioned })
	return max(len(nodes), 1)
}

// checkNodes refuses replicas on nodes that are not there.
func (b *Broker) checkNodes(v *cluster.View, nodes []int32) error {
	for _, n := range nodes {
		if _, ok := v.Nodes[n]; !ok {
			return backend.Errorf(kerr.InvalidReplicaAssignment, "The manual partition assignment includes broker %d, but no such broker is registered.", n)
		}
	}
	return nil
}

// wouldExist says whether a topic of this name could not be created.
func (b *Broker) wouldExist(name string) error {
	if err := cluster.ValidateTopicName(name); err != nil {
		return b.clusterError(err)
	}
	if err := b.Store.Exists(name); err != nil {
		return b.createError(name, err)
	}
	return b.clusterError(b.Store.View().Collision(name))
}

// createError has Kafka's words for a topic that exists. One whose key is broken
// keeps its own.
func (b *Broker) createError(name string, err error) error {
	v := b.Store.View()
	_, exists := v.Topics.Lookup(name)
	_, broken := v.Broken["topics/"+name]
	if exists && !broken && errors.Is(err, cluster.ErrTopicExists) {
		return backend.Errorf(kerr.TopicAlreadyExists, "Topic '%s' already exists.", name)
	}
	return b.clusterError(err)
}

// created is how a topic is, or would be.
func (b *Broker) created(t cluster.NewTopic, err error) backend.CreatedTopic {
	if err != nil {
		return backend.CreatedTopic{Err: err}
	}
	return backend.CreatedTopic{ReplicationFactor: t.ReplicationFactor, Provisional: t.Provisional, Configs: b.topicEntries(b.Store.View(), cluster.Topic{Config: t.Config})}
}

// registerWait is how long a new topic waits for nodes that are there and not
// registered yet.
const registerWait = 5 * time.Second

// registered counts the registered nodes and those that respond. A node that responds
// without being registered has lost its lease and registers again in a moment. If the
// responding nodes are enough for so many replicas, it waits for them.
func (b *Broker) registered(ctx context.Context, factor int) (live, reached int) {
	live, reached = len(b.Store.View().Nodes), b.Peers.Reached()
	want := min(factor, reached)
	if live >= want || !b.enoughFor(factor, reached) || !b.Store.Connected() {
		return live, reached
	}
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	b.Store.WaitFor(ctx, func(v *cluster.View) bool { return len(v.Nodes) >= want })
	return len(b.Store.View().Nodes), b.Peers.Reached()
}

func (b *Broker) clusterErrors(errs []error) []error {
	for i := range errs {
		errs[i] = b.clusterError(errs[i])
	}
	return errs
}

// CreatePartitions implements backend.Administration.
func (b *Broker) CreatePartitions(ctx context.Context, specs []backend.CreatePartitionsSpec, validateOnly bool) []error {
	v, errs := b.Store.View(), make([]error, len(specs))
	var names []cluster.TopicName
	var at []int
	room := b.capacity()
	for i, spec := range specs {
		if errs[i] = b.checkGrowth(v, spec); errs[i] == nil {
			t := v.Topics.Get(spec.Topic)
			errs[i] = b.clusterError(room.Take(int(spec.Count-t.Partitions), int(t.ReplicationFactor)))
		}
		if errs[i] == nil && !validateOnly {
			names, at = append(names, cluster.TopicName{Name: spec.Topic}), append(at, i)
		}
	}
	if len(names) == 0 {
		return errs
	}
	stored, rev := b.Store.EditTopics(ctx, "add partitions to topic", names, func(j int, t *cluster.Topic) error {
		spec := specs[at[j]]
		if added := int(spec.Count - t.Partitions); spec.Assignments != nil && added != len(spec.Assignments) {
			return cluster.ErrInvalidPartitions // somebody was quicker
		}
		return t.Grow(spec.Count, spec.Assignments)
	})
	for j, i := range at {
		errs[i] = b.clusterError(stored[j])
	}
	b.Store.CatchUp(ctx, rev)
	return errs
}

// checkGrowth refuses partitions that a topic can't have.
func (b *Broker) checkGrowth(v *cluster.View, spec backend.CreatePartitionsSpec) error {
	t, ok := v.Topics.Lookup(spec.Topic)
	if !ok {
		return kerr.UnknownTopicOrPartition
	}
	if t.Mirror.Active() {
		return backend.Errorf(kerr.PolicyViolation, "Topic %s is mirrored: add the partitions at the source, or first run raftsman mirror promote %s.", spec.Topic, t.Mirror.Name)
	}
	for _, nodes := range spec.Assignments {
		if len(nodes) != int(t.ReplicationFactor) {
			return backend.Errorf(kerr.InvalidReplicaAssignment,
				"The manual partition assignment includes a partition with %d replica(s), but this is not consistent with previous partitions, which have %d replica(s).",
				len(nodes), t.ReplicationFactor)
		}
		if err := b.checkNodes(v, nodes); err != nil {
			return err
		}
	}
	return b.clusterError(t.Grow(spec.Count, spec.Assignments))
}

func (b *Broker) InitProducerID(ctx context.Context) (int64, error) {
	id, err := b.ProducerIDs.Take(ctx)
	if err != nil {
		// Clients ask a coordinator again when it is loading or away.
		return 0, backend.Errorf(kerr.CoordinatorLoadInProgress, "no producer id is available: %s", err.Error())
	}
	return id, nil
}
