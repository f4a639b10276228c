package copier

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/model/config"
)

const cleanupPolicy, deleteRetention = "cleanup.policy", "delete.retention.ms"

var errNoPolicy = errors.New("the mirror overrides the topic's compaction, and cannot read the source's: grant its user DescribeConfigs on the topic")

// A policy says how the source compacts a topic. The local settings may be outdated or overridden.
type policy struct {
	compacted       bool
	deleteRetention time.Duration
}

// compaction returns the source's policy, or the local copy of it while that is unknown.
func (f *feed) compaction() (compacted bool, deleteRetention time.Duration) {
	if p := f.policy.Load(); p != nil {
		return p.compacted, p.deleteRetention
	}
	return f.mirror.Compaction()
}

// overridesPolicy reports whether the local settings cannot stand in for the source's.
func (w *work) overridesPolicy() bool {
	_, cleanup := w.mirror.Config[cleanupPolicy]
	_, retention := w.mirror.Config[deleteRetention]
	return cleanup || retention
}

// readPolicies asks about the topics of the metadata. After a failure, the last policies stay.
func (r *router) readPolicies(ctx context.Context, topics []kmsg.MetadataResponseTopic) {
	req, last := kmsg.NewPtrDescribeConfigsRequest(), r.policies
	r.policies = make(map[string]*policy, len(topics))
	for _, t := range topics {
		if t.Topic != nil && t.ErrorCode == 0 {
			r.policies[*t.Topic] = last[*t.Topic]
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: *t.Topic, ConfigNames: []string{cleanupPolicy, deleteRetention},
			})
		}
	}
	ctx, cancel := dial.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, r.client)
	if err != nil {
		return
	}
	for _, topic := range resp.Resources {
		values := map[string]string{}
		for _, c := range topic.Configs {
			if c.Value != nil {
				values[c.Name] = *c.Value
			}
		}
		if ms, err := strconv.ParseInt(values[deleteRetention], 10, 64); err == nil && topic.ErrorCode == 0 {
			if ms < 0 { // tombstones never expire
				ms = math.MaxInt64
			}
			retention := min(time.Duration(ms), math.MaxInt64/time.Millisecond) * time.Millisecond
			r.policies[topic.ResourceName] = &policy{slices.Contains(config.Items(values[cleanupPolicy]), "compact"), retention}
		}
	}
}
