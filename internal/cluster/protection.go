package cluster

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/config"
)

// Refusals of a deletion. The errors that wrap them name the remedy.
var (
	ErrProtected        = errors.New("the topic is protected against deletion and trimming")
	ErrDeletionDisabled = errors.New("topic deletion is disabled")
)

// CheckProtection returns an ErrProtected if the topic may not be deleted or trimmed.
func (t Topic) CheckProtection(name string) error {
	if !config.Protected(t.Config) {
		return nil
	}
	return fmt.Errorf("%w: to allow both, run raftsman topic config set %s %s=false", ErrProtected, name, config.DeletionProtection)
}

// CheckDeletionEnabled returns an ErrDeletionDisabled if the settings of a node, or with 0 those of the cluster, say so.
func (v *View) CheckDeletionEnabled(node int32) error {
	return checkDeletionEnabled(v.Configs[node], node, v.Level.Level)
}

func checkDeletionEnabled(c BrokerConfig, node int32, level int) error {
	switch {
	case !config.DeletionDisabled(c.Config, level):
		return nil
	case node == 0:
		return fmt.Errorf("%w: to allow it, run raftsman cluster config set %s=true", ErrDeletionDisabled, config.DeleteTopicEnable)
	}
	return fmt.Errorf("%w on node %d: to allow it, run raftsman cluster config unset %s --node %[2]d", ErrDeletionDisabled, node, config.DeleteTopicEnable)
}

// deletionEnabled makes it a condition of a transaction that the cluster's settings allow deletions.
// If their key is invalid, its last valid value counts.
func (s *Store) deletionEnabled(ctx context.Context, _ []*edit) ([]clientv3.Cmp, error) {
	key := s.keys.BrokerConfig(0)
	cur, err := s.get(ctx, clientv3.OpGet(key))
	if err != nil {
		return nil, err
	}
	var c BrokerConfig
	v, kv := s.View(), cur.first(0)
	if kv != nil {
		if c, err = decode(kv.Value, func(*BrokerConfig) error { return checkFields[BrokerConfig](kv.Value) }); err != nil {
			c = v.Configs[0]
		}
	}
	return []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", modRevision(kv))}, checkDeletionEnabled(c, 0, v.Level.Level)
}

// CurrentTopic reads a topic from etcd. It returns the view's if etcd has no valid one, or does not respond before ctx ends.
func (s *Store) CurrentTopic(ctx context.Context, name string) Topic {
	if s.Connected() {
		if cur, err := s.get(ctx, clientv3.OpGet(s.keys.Topic(name))); err == nil {
			if t, err := (TopicName{Name: name}).decode(cur.first(0)); err == nil {
				return t
			}
		}
	}
	return s.View().Topics.Get(name)
}

// CurrentTopics returns a view that has every change of a topic from before the call, if etcd responds.
func (s *Store) CurrentTopics(ctx context.Context) *View {
	if s.Connected() {
		if cur, err := s.get(ctx, clientv3.OpGet(s.keys.Topic(""), append(clientv3.WithLastRev(), clientv3.WithKeysOnly())...)); err == nil {
			s.CatchUp(ctx, modRevision(cur.first(0)))
		}
	}
	return s.View()
}

// checkKeepsRecords refuses an operator's put that would let a protected topic lose records. Nobody counts them here.
func checkKeepsRecords(name string, last, next Topic, defaults Defaults) error {
	if last.ID == "" { // a new topic has none
		return nil
	}
	for _, node := range nodesOf(defaults, last.Inherited) {
		present := defaults.on(node)
		before := overlay(present, last.held(node, present), last.Config)
		after := overlay(present, next.held(node, present), next.Config)
		for _, l := range retentionLosses(name, before, after) {
			if l.Protected {
				return fmt.Errorf(`%s, but it is protected: put {} to keep its settings, or first put {"config":{%q:false}}, wait for topic_id, and protect it only after the change`, l, config.DeletionProtection)
			}
		}
	}
	return nil
}

// HasTopic asks etcd whether a topic exists. Its only error is ErrUnavailable.
func (s *Store) HasTopic(ctx context.Context, name string) (bool, error) {
	cur, err := s.get(ctx, clientv3.OpGet(s.keys.Topic(name)))
	return err == nil && cur.first(0) != nil, err
}
