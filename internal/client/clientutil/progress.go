package clientutil

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/progress"
)

// AllProgress returns the reports of the nodes that respond, by group.
func AllProgress(ctx context.Context, cluster kmsg.Requestor) map[string][]progress.Topic {
	return listProgress(ctx, cluster, nil)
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
