package clientutil

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagHidden is an empty field of a Metadata request for all topics. The response has it if ACLs have hidden a topic
// that is not internal.
const tagHidden = 10015

// TellHidden marks a response that leaves a topic out, if its request asks about that.
func TellHidden(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if hasTag(&req.UnknownTags, tagHidden) {
		resp.UnknownTags.Set(tagHidden, nil)
	}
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
