package clientutil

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
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/model/share"
)

// Reset moves a group's offset in one partition.
type Reset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      *int64 `json:"from"` // nil if nothing was committed
	To        int64  `json:"to"`
}

// PlanReset says, in order, where a group's offsets would move. chosen are partitions by topic; a
// topic without any has all.
func PlanReset(committed kadm.OffsetResponses, limits Limits, to Where, chosen map[string][]int32) (resets []Reset, err error) {
	for _, topic := range slices.Sorted(maps.Keys(chosen)) {
		partitions := chosen[topic]
		if len(partitions) == 0 {
			partitions = slices.Collect(maps.Keys(limits.Starts[topic]))
		}
		for _, p := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
			r := Reset{Topic: topic, Partition: p}
			if o, ok := committed.Lookup(topic, p); ok && o.At >= 0 {
				r.From = &o.At
			}
			if r.To, err = limits.Place(to, topic, p); err != nil {
				return nil, err
			}
			resets = append(resets, r)
		}
	}
	return resets, nil
}

// PartitionsOf chooses, for PlanReset, the partitions in which a group has an offset.
func PartitionsOf(committed kadm.OffsetResponses) map[string][]int32 {
	chosen := make(map[string][]int32)
	committed.Each(func(o kadm.OffsetResponse) { chosen[o.Topic] = append(chosen[o.Topic], o.Partition) })
	return chosen
}

// ResetEffect counts offsets. A share group's reset can have both effects, because its jobs finish out of order.
type ResetEffect struct {
	Repeats int64 `json:"repeats"` // that are done, and are delivered again
	Skips   int64 `json:"skips"`   // that are not done, and never will be
}

// EffectOf returns nil if the group has no offset in the partition. A share group's offset is that of ShareProgress.
func (g Group) EffectOf(r Reset, committed kadm.Offset) *ResetEffect {
	if r.From == nil {
		return nil
	}
	done := share.Below(*r.From).Ranges()
	if g.Type == Share && committed.Metadata != "" {
		done = share.Finished(committed.Metadata).Ranges()
	}
	before := share.Below(r.To).Ranges()
	return &ResetEffect{Repeats: done.Without(before).Count(), Skips: before.Without(done).Count()}
}

// CheckReset returns the refusal that CommitReset would meet in a group without members. It changes nothing.
func (g Group) CheckReset(ctx context.Context, client *kgo.Client, resets []Reset) error {
	// A node authorizes the group and the topic before it finds that there is no partition -1.
	// Share groups need the same permissions.
	probes := make(kadm.Offsets)
	for _, r := range resets {
		if _, seen := probes[r.Topic]; seen {
			continue
		}
		probes.Add(kadm.Offset{Topic: r.Topic, Partition: -1, LeaderEpoch: -1})
		if why, err := WhyReadOnly(ctx, client, r.Topic, r.Partition); err != nil {
			return fmt.Errorf("check topic %q: %w", r.Topic, err)
		} else if strings.Contains(why, sealedPhrase) {
			return g.resetError(g.sealedError(r.Topic))
		}
	}
	resp, err := kadm.NewClient(client).CommitOffsets(ctx, g.Name, probes)
	for _, o := range resp.Sorted() {
		if !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = cmp.Or(err, o.Err)
		}
	}
	return g.resetError(err)
}

// sealedError has the code with which a coordinator refuses offsets of a sealed topic.
func (g Group) sealedError(topic string) error {
	if g.Type == Share {
		return Explain(kerr.PolicyViolation, "topic "+topic+" is sealed for a switch: finish or cancel raftsman mirror switch first")
	}
	return kerr.UnknownTopicOrPartition
}

// CommitReset carries out a plan. It fails with kerr.NonEmptyGroup if the group has members.
func (g Group) CommitReset(ctx context.Context, client *kgo.Client, resets []Reset) (err error) {
	offsets := make(kadm.Offsets)
	for _, r := range resets {
		offsets.Add(kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.To, LeaderEpoch: -1})
	}
	if g.Type == Share {
		err = SetShareOffsets(ctx, client, g.Name, offsets)
	} else {
		resp, failed := kadm.NewClient(client).CommitOffsets(ctx, g.Name, offsets)
		err = cmp.Or(failed, resp.Error())
	}
	return g.resetError(err)
}

func (g Group) resetError(err error) error {
	if errors.Is(err, kerr.UnknownMemberID) {
		return explained{cause: kerr.NonEmptyGroup, text: fmt.Sprintf("group %q now has members: stop them first", g.Name)}
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return explained{cause: kerr.UnknownTopicOrPartition, text: fmt.Sprintf("cannot commit offsets of group %q: a topic was deleted, or is sealed for a switch (see raftsman mirror status)", g.Name)}
	}
	if err != nil {
		return fmt.Errorf("commit offsets of group %q: %w", g.Name, err)
	}
	return nil
}
