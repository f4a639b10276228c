package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// resetRequest asks for a preview of a reset to To, or applies the Plan that a preview has returned.
type resetRequest struct {
	Group     string             `json:"group"`
	Topic     string             `json:"topic"`     // empty: all that the group has offsets for
	Partition *int32             `json:"partition"` // of Topic; null: all
	To        string             `json:"to"`
	Plan      []clientutil.Reset `json:"plan"`
	Version   version            `json:"version"`
}

type resetPreview struct {
	Plan    []clientutil.Reset        `json:"plan"`
	Effects []*clientutil.ResetEffect `json:"effects"` // of each row of Plan; null if the group has no offset there
	Version version                   `json:"version"`
}

// idleGroup returns a group without members, and its offsets. Those of a queue are from clientutil.ShareProgress.
func (k *kafkaSide) idleGroup(ctx context.Context, name string) (clientutil.Group, kadm.OffsetResponses, error) {
	adm, err := k.admin()
	if err != nil {
		return clientutil.Group{}, nil, err
	}
	described, err := clientutil.DescribeGroups(ctx, adm, name)
	g := described[name]
	switch {
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return g, nil, unknownError{fmt.Errorf("group %q does not exist", name)}
	case err != nil || g.Err != nil:
		return g, nil, cmp.Or(err, g.Err)
	case len(g.Members) > 0:
		return g, nil, badRequest{errors.New("the group has members: stop them first")}
	case g.Type == clientutil.Share:
		offsets := clientutil.ShareProgress(ctx, k.client, []string{name})[name]
		return g, offsets.At, offsets.Err
	}
	offsets, err := g.Offsets(ctx, adm)
	return g, offsets.At, err
}

func resetGroup(ctx context.Context, c *call, in resetRequest) (any, error) {
	if err := c.authorize(auth.Read, auth.Group(in.Group)); err != nil {
		return nil, err
	}
	if err := c.authorize(auth.Describe, auth.Group(in.Group)); err != nil { // a preview shows its offsets
		return nil, err
	}
	g, offsets, err := c.d.kafka.idleGroup(ctx, in.Group)
	if err != nil {
		return nil, err
	}
	if in.Plan == nil {
		plan, err := planReset(ctx, c, in, offsets)
		if err != nil {
			return nil, err
		}
		if err := g.CheckReset(ctx, c.d.kafka.client, plan); err != nil {
			return nil, err
		}
		return previewReset(ctx, c, g, offsets, plan)
	}
	var detail []string
	for _, r := range in.Plan {
		if err := c.authorize(auth.Read, auth.Topic(r.Topic)); err != nil {
			return nil, err
		}
		now, ok := offsets.Lookup(r.Topic, r.Partition)
		if has := ok && now.At >= 0; has != (r.From != nil) || has && now.At != *r.From || r.To < 0 {
			return nil, changedf("the offset of %s/%d has changed since the preview: preview it again", r.Topic, r.Partition)
		}
		detail = append(detail, fmt.Sprintf("%s/%d=%d", r.Topic, r.Partition, r.To))
	}
	current, err := previewReset(ctx, c, g, offsets, in.Plan)
	if err != nil {
		return nil, err
	}
	if err := in.Version.check(current.Version, fmt.Sprintf("group %q or one of its topics", in.Group)); err != nil {
		return nil, err
	}
	return nil, c.audit(auth.Group(in.Group), fmt.Sprintf("reset %.1000s", strings.Join(detail, " ")), g.CommitReset(ctx, c.d.kafka.client, in.Plan))
}

// previewReset says what a plan would do to a group that has these offsets.
func previewReset(ctx context.Context, c *call, g clientutil.Group, offsets kadm.OffsetResponses, plan []clientutil.Reset) (resetPreview, error) {
	preview := resetPreview{Plan: plan, Effects: make([]*clientutil.ResetEffect, len(plan))}
	topicIDs := make(map[string]kadm.TopicID)
	for i, r := range plan {
		if _, known := topicIDs[r.Topic]; !known {
			t, err := c.d.kafka.topic(ctx, r.Topic)
			if err != nil {
				return resetPreview{}, err
			}
			topicIDs[r.Topic] = t.ID
		}
		o, _ := offsets.Lookup(r.Topic, r.Partition)
		if o.Err != nil {
			return resetPreview{}, fmt.Errorf("get the group's offset in %s/%d: %w", r.Topic, r.Partition, o.Err)
		}
		preview.Effects[i] = g.EffectOf(r, o.Offset)
	}
	preview.Version = versionOf(g.Type, topicIDs, preview.Effects)
	return preview, nil
}

func planReset(ctx context.Context, c *call, in resetRequest, committed kadm.OffsetResponses) ([]clientutil.Reset, error) {
	to, err := c.d.parseWhere("to", in.To)
	if err != nil {
		return nil, err
	}
	chosen := map[string][]int32{in.Topic: nil}
	switch {
	case in.Partition != nil && in.Topic == "":
		return nil, badRequest{errors.New("choose the topic of the partition")}
	case in.Partition != nil:
		chosen[in.Topic] = []int32{*in.Partition}
	case in.Topic == "":
		chosen = visibleTopics(c.d.viewer(ctx), clientutil.PartitionsOf(committed))
	}
	if len(chosen) == 0 {
		return nil, badRequest{errors.New("the group has no offsets that you may see: choose a topic")}
	}
	topics := slices.Sorted(maps.Keys(chosen))
	for _, topic := range topics {
		if err := c.authorize(auth.Read, auth.Topic(topic)); err != nil {
			return nil, err
		}
		t, err := c.d.kafka.topic(ctx, topic)
		if err != nil {
			return nil, err
		}
		if p := in.Partition; p != nil && (*p < 0 || int(*p) >= len(t.Partitions)) {
			return nil, unknownError{fmt.Errorf("topic %q has no partition %d", topic, *p)}
		}
	}
	adm, err := c.d.kafka.admin()
	if err != nil {
		return nil, err
	}
	limits, err := clientutil.LimitsOf(ctx, adm, to, topics)
	if err != nil {
		return nil, err
	}
	return clientutil.PlanReset(committed, limits, to, chosen)
}
