package dashboard

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// findWritable is find for an action that changes a topic's records.
func (ref topicRef) findWritable(ctx context.Context, c *call) (kadm.TopicDetail, error) {
	t, err := ref.find(ctx, c)
	if err == nil && t.IsInternal {
		err = badRequest{fmt.Errorf("only the nodes write to or delete %s", ref.Topic)}
	}
	return t, err
}

func deleteTopic(ctx context.Context, c *call, in topicRef) (any, error) {
	if err := c.d.opts.Gate.AuthorizeTopicDeletion(&c.caller, c.name, in.Topic); err != nil { // before find tells what exists
		return nil, err
	}
	t, err := in.findWritable(ctx, c)
	if err != nil {
		return nil, err
	}
	return nil, c.asViewer(func(_ *kadm.Client, client *kgo.Client) error { return topicsOf(client).Delete(ctx, in.Topic, t.ID) })
}

func emptyTopic(ctx context.Context, c *call, in topicRef) (any, error) {
	if err := c.authorize(auth.Delete, auth.Topic(in.Topic)); err != nil {
		return nil, err
	}
	t, err := in.findWritable(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, err := c.d.kafka.admin(); err != nil { // it connects the client
		return nil, err
	}
	ends := make(map[int32]int64)
	for p := range t.Partitions {
		ends[p] = -1 // the high watermark
	}
	_, err = topicsOf(c.d.kafka.client).Trim(ctx, in.Topic, ends)
	return nil, c.audit(auth.Topic(in.Topic), "delete all records", err)
}

type groupRequest struct {
	Group   string  `json:"group"`
	DryRun  bool    `json:"dry_run"`
	Version version `json:"version"`
}

// groupDeletion is the preview of a group's deletion.
type groupDeletion struct {
	Partitions map[string]int `json:"partitions"` // that have an offset, by topic
	Version    version        `json:"version"`
}

// previewGroupDeletion has the offsets in its version, because a group has no id.
func previewGroupDeletion(ctx context.Context, c *call, name string) (groupDeletion, error) {
	g, offsets, err := c.d.kafka.idleGroup(ctx, name)
	if err != nil {
		return groupDeletion{}, err
	}
	partitions := make(map[string]int)
	facts := []any{g.Type}
	for _, o := range offsets.Sorted() {
		partitions[o.Topic]++
		facts = append(facts, o.Topic, o.Partition, o.At)
	}
	if !c.d.viewer(ctx).sees(auth.Describe, auth.Group(name)) {
		clear(partitions)
	}
	return groupDeletion{Partitions: visibleTopics(c.d.viewer(ctx), partitions), Version: versionOf(facts...)}, nil
}

func deleteGroup(ctx context.Context, c *call, in groupRequest) (any, error) {
	if err := c.authorize(auth.Delete, auth.Group(in.Group)); err != nil {
		return nil, err
	}
	if in.DryRun || in.Version != "" {
		preview, err := previewGroupDeletion(ctx, c, in.Group)
		if err != nil || in.DryRun {
			return preview, err
		}
		if err := in.Version.check(preview.Version, fmt.Sprintf("the offsets of group %q", in.Group)); err != nil {
			return nil, err
		}
	}
	adm, err := c.d.kafka.admin()
	if err != nil {
		return nil, err
	}
	switch err = clientutil.DeleteGroup(ctx, adm, in.Group); {
	case errors.Is(err, kerr.GroupIDNotFound):
		err = unknownError{fmt.Errorf("group %q does not exist", in.Group)}
	case errors.Is(err, kerr.NonEmptyGroup):
		err = badRequest{errors.New("the group has members: stop them first")}
	}
	return nil, c.audit(auth.Group(in.Group), "delete", err)
}
