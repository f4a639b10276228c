package clientutil

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/model/progress"
)

// GroupOffsets are a consumer group's committed offsets, or a share group's start offsets.
type GroupOffsets struct {
	// At has -1 where a share group has not fetched yet, and an error where the leader did not respond.
	At  kadm.OffsetResponses
	Err error
	// Reopens, from ShareProgress, has the partitions in which a redrive may have lowered the start.
	Reopens kadm.TopicsSet

	isShare bool
	shares  kadm.ShareOffsets
}

// FetchOffsets returns the offsets of each of the groups.
func FetchOffsets(ctx context.Context, adm *kadm.Client, names []string, typeOf func(group string) string) map[string]GroupOffsets {
	var shares, others []string
	for _, name := range names {
		if typeOf(name) == Share {
			shares = append(shares, name)
		} else {
			others = append(others, name)
		}
	}
	committed := adm.FetchManyOffsets(ctx, others...)
	all := ShareOffsets(ctx, adm, shares) // last, because a partition without a leader can use up the time
	for _, name := range others {
		g, answered := committed[name]
		if !answered {
			g.Err = kerr.CoordinatorNotAvailable
		}
		all[name] = GroupOffsets{At: g.Fetched, Err: cmp.Or(g.Err, g.Fetched.Error())}
	}
	return all
}

// Offsets returns the group's offsets, and their Err.
func (g Group) Offsets(ctx context.Context, adm *kadm.Client) (GroupOffsets, error) {
	var o GroupOffsets
	if g.Type == Share {
		o = ShareOffsets(ctx, adm, []string{g.Name})[g.Name]
	} else if o.Err = AwaitCoordinator(ctx, func() (err error) {
		o.At, err = adm.FetchOffsets(ctx, g.Name)
		return err
	}); o.Err == nil {
		o.Err = o.At.Error()
	}
	return o, o.Err
}

// Positions returns, in order, the partitions in which the group has an offset or a member, and one of each
// other topic that its coordinator reports on. It is never nil. AddLags completes them.
func (o GroupOffsets) Positions(members []Member, reports []progress.Topic) []Position {
	if !o.isShare {
		return consumerPositions(o.At, members, reports)
	}
	all := []Position{}
	for _, s := range o.shares.Sorted() {
		p := Position{Topic: s.Topic, Partition: s.Partition, share: true, unstarted: s.Err == nil && s.StartOffset < 0}
		if s.Err == nil && s.StartOffset >= 0 {
			if p.Committed = &s.StartOffset; s.Lag >= 0 {
				p.Lag = &s.Lag
			}
		}
		for _, m := range members {
			if _, assigned := slices.BinarySearch(m.Assigned[s.Topic], s.Partition); assigned {
				p.Members++
			}
		}
		all = append(all, p)
	}
	return all
}

// DeleteOffsets removes the group's offsets in some partitions. For a share group, it removes those of
// their whole topics.
func (g Group) DeleteOffsets(ctx context.Context, client *kgo.Client, partitions kadm.TopicsSet) error {
	if g.Type == Share {
		return deleteShareOffsets(ctx, client, g.Name, slices.Sorted(maps.Keys(partitions)))
	}
	resp, err := kadm.NewClient(client).DeleteOffsets(ctx, g.Name, partitions)
	return cmp.Or(err, resp.Error())
}

// DeleteGroup deletes a group of any type with its offsets.
func DeleteGroup(ctx context.Context, adm *kadm.Client, name string) error {
	message := "records of the share group still wait for its dead-letter topic; see raftsman cluster health"
	existed := false
	err := AwaitCoordinator(ctx, func() error {
		if !existed {
			described, _ := DescribeGroups(ctx, adm, name) // the deletion reports any failure
			g, answered := described[name]
			existed = answered && g.Err == nil
		}
		deleted, err := adm.DeleteGroup(ctx, name)
		if errors.Is(deleted.Err, kerr.PolicyViolation) {
			message = cmp.Or(deleted.ErrMessage, message) // older versions of the response have none
		}
		return cmp.Or(deleted.Err, err)
	})
	if existed && errors.Is(err, kerr.GroupIDNotFound) {
		return nil // an attempt whose response was late or lost has deleted it
	}
	if errors.Is(err, kerr.PolicyViolation) {
		return Explain(err, message)
	}
	return err
}
