package recopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// Group is a consumer group that was moved back to Partition.From.
type Group struct {
	Name   string `json:"name"`
	Offset int64  `json:"former_offset"`
}

// moveGroups lowers the offsets that would skip new records, and removes leader epochs, which would
// send consumers to the log start. It refuses the partitions for which a group does not allow that.
func moveGroups(ctx context.Context, client *kgo.Client, all []*Outcome) error {
	adm := kadm.NewClient(client)
	listed, err := clientutil.ListGroups(ctx, client)
	if err != nil {
		return fmt.Errorf("list the consumer groups: %w", err)
	}
	for _, name := range clientutil.ShareGroups(listed) { // the partition has their state
		delete(listed, name)
	}
	var running, empty []string
	for _, name := range listed.Groups() {
		if listed[name].State == "Empty" {
			empty = append(empty, name)
		} else {
			running = append(running, name)
		}
	}
	// Running groups come first, so that they refuse a partition before any offset has changed.
	for names := range slices.Chunk(append(running, empty...), 1000) {
		fetched := adm.FetchManyOffsets(ctx, names...)
		for _, name := range names {
			g := fetched[name]
			if err := cmp.Or(g.Err, g.Fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("read the offsets of group %s: %w", name, err)
			}
			for _, o := range all {
				if at, ok := g.Fetched.Lookup(o.Topic, o.Target.Partition); ok && o.due() && (at.At > o.From || at.LeaderEpoch >= 0) {
					o.moveGroup(ctx, adm, name, at.Offset)
				}
			}
		}
	}
	return nil
}

func (o *Outcome) moveGroup(ctx context.Context, adm *kadm.Client, name string, at kadm.Offset) {
	former := at.At
	at.At, at.LeaderEpoch = min(former, o.From), group.KeepOrigin
	switch err := adm.CommitAllOffsets(ctx, name, kadm.Offsets{at.Topic: {at.Partition: at}}); {
	case errors.Is(err, kerr.UnknownMemberID):
		o.Refused = fmt.Sprintf("group %s reads it: stop its consumers until the partition is copied", name)
	case err != nil:
		o.Refused = fmt.Sprintf("group %s cannot be moved back to offset %d: %v", name, at.At, err)
	case former > at.At:
		o.Groups = append(o.Groups, Group{name, former})
	}
}
