package broker

import (
	"cmp"
	"context"
	"slices"
	"time"
	"uuid"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// DeleteTopics implements backend.Administration.
func (b *Broker) DeleteTopics(ctx context.Context, topics []backend.TopicInfo, validateOnly bool) []error {
	if err := b.Store.View().CheckDeletionEnabled(b.Self); err != nil { // the store checks the cluster's setting
		return slices.Repeat([]error{b.clusterError(err)}, len(topics))
	}
	names := make([]cluster.TopicName, len(topics))
	for i, t := range topics {
		names[i] = cluster.TopicName{Name: t.Name, ID: uuid.UUID(t.ID).String()}
	}
	if validateOnly {
		return b.clusterErrors(b.Store.CheckDeleteTopics(ctx, names))
	}
	errs, rev := b.Store.DeleteTopics(ctx, names)
	b.Store.CatchUp(ctx, rev)
	return b.clusterErrors(errs)
}

// CheckDeletionEnabled implements backend.Administration.
func (b *Broker) CheckDeletionEnabled() error {
	v := b.Store.View()
	return b.clusterError(cmp.Or(v.CheckDeletionEnabled(b.Self), v.CheckDeletionEnabled(0)))
}

// protectionWait is how long a trim waits for etcd. After that the view decides, because trims work without etcd.
const protectionWait = time.Second

// CheckProtection implements backend.Administration.
func (b *Broker) CheckProtection(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, protectionWait)
	defer cancel()
	return b.clusterError(b.Store.CurrentTopic(ctx, topic).CheckProtection(topic))
}
