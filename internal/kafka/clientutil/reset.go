package clientutil

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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
