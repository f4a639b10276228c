package clientutil

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagHidden is an empty field of a Metadata request for all topics, or of ListGroups. The response has it if ACLs
// have hidden a group, or a topic that is not internal.
const tagHidden = 10015

// TellHidden marks a response that leaves something out, if its request asks about that.
func TellHidden(request, response *kmsg.Tags) {
	if hasTag(request, tagHidden) {
		response.Set(tagHidden, nil)
	}
}

// PassHidden marks a merged response if one of its parts is marked.
func PassHidden(part, merged *kmsg.Tags) { TellHidden(part, merged) }

// ListVisibleGroups is ListGroups, and reports whether there are others that the client may not describe. Kafka does not tell.
func ListVisibleGroups(ctx context.Context, client *kgo.Client) (listed kadm.ListedGroups, hidden bool, err error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.UnknownTags.Set(tagHidden, nil)
	shards, err := askForGroups(ctx, client, req)
	for _, shard := range shards {
		if hasTag(&shard.Resp.(*kmsg.ListGroupsResponse).UnknownTags, tagHidden) {
			hidden = true
		}
	}
	return groupsIn(shards), hidden, err
}

// HidesTopics reports whether the cluster has a topic that the client may not describe. Kafka does not tell.
func HidesTopics(ctx context.Context, client *kgo.Client) (bool, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.UnknownTags.Set(tagHidden, nil)
	resp, err := client.Request(ctx, struct{ kmsg.Request }{req}) // franz-go drops the tags of a type that it knows
	if err != nil {
		return false, fmt.Errorf("get metadata: %w", err)
	}
	return hasTag(&resp.(*kmsg.MetadataResponse).UnknownTags, tagHidden), nil
}
