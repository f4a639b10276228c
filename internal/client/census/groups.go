package census

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

const groupsPerRequest = 1000

// A Group is a group of any type.
type Group struct {
	Name   string
	Type   string   // classic, consumer, share, streams or a later one
	Topics []string // in which it has offsets
	Err    error    // why those could not be read
}

func (c *Census) readGroups(ctx context.Context, client *kgo.Client) error {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	var groups []Group
	for _, g := range resp.Groups {
		groups = append(groups, Group{Name: g.Group, Type: strings.ToLower(cmp.Or(g.GroupType, "classic"))})
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	for some := range slices.Chunk(groups, groupsPerRequest) {
		readOffsets(ctx, client, some)
	}
	if ctx.Err() == nil {
		c.Groups = groups
	}
	return ctx.Err()
}

func readOffsets(ctx context.Context, client *kgo.Client, groups []Group) {
	var sharing, committing []string
	for _, g := range groups {
		if g.Type == "share" {
			sharing = append(sharing, g.Name)
		} else {
			committing = append(committing, g.Name)
		}
	}
	started := clientutil.ShareProgress(ctx, client, sharing)
	committed := kadm.NewClient(client).FetchManyOffsets(ctx, committing...)
	for i, g := range groups {
		err := cmp.Or(committed[g.Name].Err, started[g.Name].Err)
		if !errors.Is(err, kerr.GroupIDNotFound) {
			groups[i].Err = err
		}
		groups[i].Topics = topicsOf(committed[g.Name].Fetched, started[g.Name].At)
	}
}

func topicsOf(all ...kadm.OffsetResponses) []string {
	topics := map[string]bool{}
	for _, offsets := range all {
		offsets.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				topics[o.Topic] = true
			}
		})
	}
	return slices.Sorted(maps.Keys(topics))
}
