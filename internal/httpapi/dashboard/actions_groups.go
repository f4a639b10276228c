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
}

func resetGroup(ctx context.Context, c *call, in resetRequest) (any, error) {
	if err := c.authorize(auth.Read, auth.Group(in.Group)); err != nil {
		return nil, err
	}
	if err := c.authorize(auth.Describe, auth.Group(in.Group)); err != nil { // a preview shows its offsets
		return nil, err
	}
	adm, err := c.d.kafka.admin()
	if err != nil {
		return nil, err
	}
	described, err := clientutil.DescribeGroups(ctx, adm, in.Group)
	g := described[in.Group]
	switch {
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return nil, unknownError{fmt.Errorf("group %q does not exist", in.Group)}
	case err != nil || g.Err != nil:
		return nil, cmp.Or(err, g.Err)
	case len(g.Members) > 0:
		return nil, badRequest{errors.New("the group has members, which would overwrite the new offsets: stop them first")}
	}
	offsets, err := g.Offsets(ctx, adm)
	if err != nil {
		return nil, err
	}
	if in.Plan == nil {
		plan, err := previewReset(ctx, c, adm, in, offsets.At)
		if err == nil {
			err = g.CheckReset(ctx, c.d.kafka.client, plan)
		}
		return map[string]any{"plan": plan}, err
	}
	var detail []string
	for _, r := range in.Plan {
		if err := c.authorize(auth.Read, auth.Topic(r.Topic)); err != nil {
			return nil, err
		}
		now, ok := offsets.At.Lookup(r.Topic, r.Partition)
		if has := ok && now.At >= 0; has != (r.From != nil) || has && now.At != *r.From || r.To < 0 {
			return nil, badRequest{fmt.Errorf("the offset of %s/%d has changed since the preview: preview it again", r.Topic, r.Partition)}
		}
		detail = append(detail, fmt.Sprintf("%s/%d=%d", r.Topic, r.Partition, r.To))
	}
	return nil, c.audit(auth.Group(in.Group), fmt.Sprintf("reset %.1000s", strings.Join(detail, " ")), g.CommitReset(ctx, c.d.kafka.client, in.Plan))
}

func previewReset(ctx context.Context, c *call, adm *kadm.Client, in resetRequest, committed kadm.OffsetResponses) ([]clientutil.Reset, error) {
	to, err := clientutil.ParseWhere("to", in.To, c.d.opts.Now())
	if err != nil {
		return nil, badRequest{err}
	}
	chosen := map[string][]int32{in.Topic: nil}
	switch {
	case in.Partition != nil && in.Topic == "":
		return nil, badRequest{errors.New("choose the topic of the partition")}
	case in.Partition != nil:
		chosen[in.Topic] = []int32{*in.Partition}
	case in.Topic == "":
		clear(chosen)
		for topic := range committed {
			if c.d.opts.Gate.Permits(&c.caller, auth.Describe, auth.Topic(topic)) {
				chosen[topic] = nil
			}
		}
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
	limits, err := clientutil.LimitsOf(ctx, adm, to, topics)
	if err != nil {
		return nil, err
	}
	return clientutil.PlanReset(committed, limits, to, chosen)
}
