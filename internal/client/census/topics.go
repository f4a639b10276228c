package census

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// readTopics keeps the visible topics even if it cannot tell whether there are others.
func (c *Census) readTopics(ctx context.Context, client *kgo.Client) error {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	visible := map[string]bool{}
	c.Topics = nil
	for _, t := range resp.Topics {
		name := *cmp.Or(t.Topic, new(""))
		visible[name] = true
		if !t.IsInternal && !config.IsInternalTopic(name) {
			c.Topics = append(c.Topics, name)
		}
	}
	slices.Sort(c.Topics)
	all, err := allTopics(ctx, client)
	if err != nil {
		return err
	}
	unlisted := slices.DeleteFunc(all, func(name string) bool { return visible[name] || config.IsInternalTopic(name) })
	return c.confirmHidden(ctx, client, unlisted)
}

// allTopics uses requests that need a right on the cluster, and none on the topics.
func allTopics(ctx context.Context, client *kgo.Client) (names []string, _ error) {
	listed, err := clientutil.ListConfigResources(ctx, client, kmsg.ConfigResourceTypeTopic)
	for _, r := range listed {
		names = append(names, r.Name)
	}
	if !errors.Is(err, kerr.UnsupportedVersion) {
		return names, err
	}
	for _, shard := range client.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest()) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				names = append(names, t.Topic)
			}
		}
	}
	return names, nil
}

// confirmHidden asks once for each unlisted topic, because one that is being created or deleted is unlisted too.
func (c *Census) confirmHidden(ctx context.Context, client *kgo.Client, unlisted []string) error {
	slices.Sort(unlisted)
	var hidden []string
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(unlisted) {
		if _, known := slices.BinarySearch(c.Hidden, name); known {
			hidden = append(hidden, name)
		} else {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	if len(req.Topics) > 0 {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if t.ErrorCode == kerr.TopicAuthorizationFailed.Code && t.Topic != nil {
				hidden = append(hidden, *t.Topic)
			}
		}
	}
	slices.Sort(hidden)
	c.Hidden = hidden
	return nil
}
