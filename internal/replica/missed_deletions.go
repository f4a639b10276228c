package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A topic's tombstone can expire while a node is down. The node then has partitions in its shards of
// which etcd says nothing, and a missing key deletes nothing. So it asks the shard's other replicas,
// and removes the partitions only if one of those has removed them, as it would on installing that
// replica's snapshot. Followers count too, because the node that asks may be the leader by then.

// missedDeletionCheck is the pause between calls of confirmDeletions.
const missedDeletionCheck = 5 * time.Second

// replicaTopic stands for a topic's partitions in one replica of a shard.
type replicaTopic struct {
	replica uint64
	topicID string
}

// deletionCall returns whether a node has removed all the requested partitions from a shard, and lacks their topic.
var deletionCall = peercall.JSONCall[deletionRequest, bool](peercall.KindDeletion)

// A deletionRequest names a topic's partitions in a shard.
type deletionRequest struct {
	Shard   int32    `json:"shard"`
	TopicID string   `json:"topic_id"`
	Slots   []uint32 `json:"slots"`
}

// topicDeleted reports whether a replica of a shard must remove a topic's partitions.
func (r *Manager) topicDeleted(v *cluster.View, replica uint64, topicID string) bool {
	if _, deleted := v.Deleted[topicID]; deleted {
		return true
	}
	r.mu.Lock()
	confirmed := r.missedDeletions[replicaTopic{replica, topicID}]
	r.mu.Unlock()
	return confirmed && topicAbsent(v, topicID)
}

// topicAbsent reports whether etcd's metadata is intact and lacks a topic.
func topicAbsent(v *cluster.View, topicID string) bool {
	_, _, exists := v.TopicByID(topicID)
	return !exists && v.Source == cluster.SourceEtcd && v.Frozen == ""
}

// confirmDeletions queries peers about the topics in this node's shards that have neither a key nor a
// tombstone. It marks a topic as deleted once one peer confirms that. After a failure, the next check tries again.
func (r *Manager) confirmDeletions(ctx context.Context, v *cluster.View, net peercall.Caller) {
	if v.Level.Level < featurelevel.Merges {
		return
	}
	for key, req := range r.unexplainedTopics(v) {
		confirms := func(peer cluster.Replica) bool {
			_, up := v.Nodes[peer.Node]
			if !up || peer.Node == r.self {
				return false
			}
			removed, err := deletionCall.Do(ctx, net, peer.Node, req)
			return err == nil && removed
		}
		if topicAbsent(v, key.topicID) && slices.ContainsFunc(v.Shards[req.Shard].Replicas, confirms) {
			r.log.Info("a peer has confirmed the deletion of a topic whose tombstone has expired", "shard", req.Shard, "replica", key.replica, "topic_id", key.topicID)
			r.mu.Lock()
			r.missedDeletions[key] = true
			r.mu.Unlock()
			r.rescan()
		}
	}
}

// unexplainedTopics returns a request for each topic in a local shard that neither exists nor is known
// to be deleted.
func (r *Manager) unexplainedTopics(v *cluster.View) map[replicaTopic]deletionRequest {
	requests := make(map[replicaTopic]deletionRequest)
	check := func(replica uint64, p partition.Identity) {
		if v.Topics.Get(p.Topic).ID == p.TopicID || r.topicDeleted(v, replica, p.TopicID) {
			return
		}
		if f, stored := r.stored(replica); stored {
			key := replicaTopic{replica, p.TopicID}
			requests[key] = deletionRequest{f.raftGroup().Shard(), p.TopicID, append(requests[key].Slots, p.Slot)}
		}
	}
	for _, s := range r.openShards() {
		if s.matchesView.Load() {
			continue
		}
		for _, p := range s.Partitions() {
			check(s.ID, p.Identity())
		}
	}
	r.mu.Lock()
	closed := r.closedShards
	maps.DeleteFunc(r.missedDeletions, func(key replicaTopic, _ bool) bool { return r.onDisk[key.replica].Replica == 0 })
	r.mu.Unlock()
	for replica, c := range closed {
		for _, p := range c.partitions {
			check(replica, p)
		}
	}
	return requests
}

// handleDeletion reports whether an open shard here has removed the partitions because their topic was deleted.
func (r *Manager) handleDeletion(_ int32, req deletionRequest) (bool, error) {
	removed := slices.ContainsFunc(r.openShards(), func(s *shardReplica) bool {
		return s.RaftGroup.Shard() == req.Shard && s.shard.HasRemoved(req.Slots)
	})
	// The view is read last: if a split has removed the partitions, it has their topic by now.
	return removed && topicAbsent(r.view(), req.TopicID), nil
}
