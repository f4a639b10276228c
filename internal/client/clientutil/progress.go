package clientutil

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/progress"
)

// tagProgress is a field of ListGroups. In a request it is empty for the verdicts of all groups, or has a "="
// and the name of the one group to list with details. A group of the response then has its []progress.Topic as
// JSON, unless its coordinator is of an earlier release or has not measured it.
const tagProgress = 10000

// WantsProgress reads a request's tag.
func WantsProgress(req *kmsg.ListGroupsRequest) (wanted bool, only *string) {
	value, wanted := tagValue(&req.UnknownTags, tagProgress)
	if len(value) > 0 {
		only = new(string(value[1:]))
	}
	return wanted, only
}

// SetProgress puts reports into a response.
func SetProgress(g *kmsg.ListGroupsResponseGroup, topics []progress.Topic) {
	if encoded, err := json.Marshal(topics); err == nil && len(topics) > 0 {
		g.UnknownTags.Set(tagProgress, encoded)
	}
}

// AllProgress returns the reports of the nodes that respond, by group.
func AllProgress(ctx context.Context, cluster kmsg.Requestor) map[string][]progress.Topic {
	return listProgress(ctx, cluster, nil)
}

// GroupProgress returns a group's reports with their details, or nil.
func GroupProgress(ctx context.Context, coordinator kmsg.Requestor, group string) []progress.Topic {
	return listProgress(ctx, coordinator, []byte("="+group))[group]
}

func listProgress(ctx context.Context, client kmsg.Requestor, tag []byte) map[string][]progress.Topic {
	req, all := kmsg.NewPtrListGroupsRequest(), make(map[string][]progress.Topic)
	req.UnknownTags.Set(tagProgress, tag)
	resp, _ := req.RequestWith(ctx, client) // an error concerns some nodes
	if resp == nil {
		return all
	}
	for _, g := range resp.Groups {
		var topics []progress.Topic
		if encoded, found := tagValue(&g.UnknownTags, tagProgress); found && json.Unmarshal(encoded, &topics) == nil {
			all[g.Group] = topics
		}
	}
	return all
}
