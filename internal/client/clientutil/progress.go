package clientutil

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/progress"
)

// AllProgress returns the reports of the nodes that respond, by group.
func AllProgress(ctx context.Context, cluster kmsg.Requestor) map[string][]progress.Topic {
	return listProgress(ctx, cluster, nil)
}

// ReportedGroup is a listed group with its coordinator's reports, if it has any.
type ReportedGroup struct {
	Name, State, ProtocolType string
	Type                      string // Classic, Consumer or Share
	Coordinator               int32
	Reports                   []progress.Topic
}

// ListReportedGroups lists all groups with their reports, in no order. Like ListGroups, it fails if a part is
// missing, and then returns the other parts too.
func ListReportedGroups(ctx context.Context, client *kgo.Client) ([]ReportedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	tagged.WantProgress.Set(req, nil)
	shards, err := askForGroups(ctx, client, req)
	all := make(map[string]ReportedGroup) // two nodes may list a group while its coordinator moves
	for _, shard := range shards {
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			reports, _ := tagged.Progress.Get(&g)
			all[g.Group] = ReportedGroup{
				Name: g.Group, State: g.GroupState, ProtocolType: g.ProtocolType, Type: g.GroupType,
				Coordinator: shard.Meta.NodeID, Reports: reports,
			}
		}
	}
	return slices.Collect(maps.Values(all)), err
}

// GroupProgress returns a group's reports with their details, or nil.
func GroupProgress(ctx context.Context, coordinator kmsg.Requestor, group string) []progress.Topic {
	return listProgress(ctx, coordinator, &group)[group]
}

func listProgress(ctx context.Context, client kmsg.Requestor, only *string) map[string][]progress.Topic {
	all := make(map[string][]progress.Topic)
	req := kmsg.NewPtrListGroupsRequest()
	tagged.WantProgress.Set(req, only)
	resp, _ := req.RequestWith(ctx, client) // an error concerns some nodes
	if resp == nil {
		return all
	}
	for _, g := range resp.Groups {
		if topics, ok := tagged.Progress.Get(&g); ok {
			all[g.Group] = topics
		}
	}
	return all
}
