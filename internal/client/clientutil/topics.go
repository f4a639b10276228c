package clientutil

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errNoAnswer = errors.New("no answer")

// Topics creates, grows and deletes topics. These requests are not idempotent, and Client decides
// whether one is sent again after a broken connection. A node's refusal is returned as by Explain.
type Topics struct {
	Client  kmsg.Requestor
	Timeout time.Duration // how long the node may take
}

// Create creates a topic. For partitions and replicas, -1 is the cluster's default.
func (t Topics) Create(ctx context.Context, name string, partitions int32, replicas int16, configs map[string]*string, validateOnly bool) (created kmsg.CreateTopicsResponseTopic, err error) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for name, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
	}
	req := kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: t.millis(), ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, t.Client)
	if err != nil || len(resp.Topics) != 1 {
		return created, cmp.Or(err, errNoAnswer)
	}
	created = resp.Topics[0]
	return created, Code(created.ErrorCode, created.ErrorMessage)
}

// Grow raises a topic's number of partitions to total.
func (t Topics) Grow(ctx context.Context, name string, total int32, validateOnly bool) error {
	topic := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: total}
	req := kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: t.millis(), ValidateOnly: validateOnly, Topics: []kmsg.CreatePartitionsRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, t.Client)
	if err != nil || len(resp.Topics) != 1 {
		return cmp.Or(err, errNoAnswer)
	}
	return Code(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// Delete deletes a topic by its id, so that a repeated request cannot delete a newer topic of the
// same name. It uses the name only if id is zero.
func (t Topics) Delete(ctx context.Context, name string, id [16]byte) error {
	topic := kmsg.DeleteTopicsRequestTopic{TopicID: id}
	if id == [16]byte{} {
		topic.Topic = &name
	}
	req := kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: t.millis(), Topics: []kmsg.DeleteTopicsRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, t.Client)
	if err != nil || len(resp.Topics) != 1 {
		return cmp.Or(err, errNoAnswer)
	}
	return Code(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// CheckDelete returns the error that Delete would. It deletes nothing.
func (t Topics) CheckDelete(ctx context.Context, name string) error {
	req := kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: t.millis()}
	tagged.PreviewDeletion.Set(&req, name)
	resp, err := req.RequestWith(ctx, t.Client)
	if err != nil || len(resp.Topics) != 1 {
		return cmp.Or(err, errors.New("the broker cannot preview a deletion"))
	}
	return Code(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

func (t Topics) millis() int32 { return int32(t.Timeout.Milliseconds()) }

// ConfigChanges lists the changes that set some settings and reset others to their defaults. A nil
// value also resets its setting.
func ConfigChanges(set map[string]*string, reset ...string) (changes []kadm.AlterConfig) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: set[name]}
		if change.Value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	for _, name := range reset {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return changes
}

// TopicConfig returns all settings of a topic, including those at their defaults.
func TopicConfig(ctx context.Context, adm *kadm.Client, topic string) ([]kadm.Config, error) {
	all, err := adm.DescribeTopicConfigs(ctx, topic)
	if err != nil || len(all) != 1 {
		return nil, cmp.Or(err, errNoAnswer)
	}
	return all[0].Configs, Explain(all[0].Err, all[0].ErrMessage)
}
