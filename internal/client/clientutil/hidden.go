package clientutil

import (
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListVisibleGroups is ListGroups, and reports whether there are others that the client may not describe. Kafka does not tell.
func ListVisibleGroups(ctx context.Context, client *kgo.Client) (listed kadm.ListedGroups, hidden bool, err error) {
	req := kmsg.NewPtrListGroupsRequest()
	tagged.WantHiddenGroups.Mark(req)
	shards, err := askForGroups(ctx, client, req)
	for _, shard := range shards {
		if tagged.HiddenGroups.In(shard.Resp.(*kmsg.ListGroupsResponse)) {
			hidden = true
		}
	}
	return groupsIn(shards), hidden, err
}

// HidesTopics reports whether the cluster has a topic that the client may not describe. Kafka does not tell.
func HidesTopics(ctx context.Context, client *kgo.Client) (bool, error) {
	req := kmsg.NewPtrMetadataRequest()
	tagged.WantHiddenTopics.Mark(req)
	resp, err := client.Request(ctx, struct{ kmsg.Request }{req}) // franz-go drops the tags of a type that it knows
	if err != nil {
		return false, fmt.Errorf("get metadata: %w", err)
	}
	return tagged.HiddenTopics.In(resp.(*kmsg.MetadataResponse)), nil
}
