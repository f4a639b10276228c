package clientutil

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagFactor is a tagged field of a DescribeConfigs request, and of each topic in its response. Metadata does
// not give a topic's replication factor, because a partition has more replicas while it moves.
const tagFactor = 10004

// tagProvisional is an empty tagged field beside tagFactor in a response.
const tagProvisional = 10014

// Factor is a topic's replication factor.
type Factor struct {
	Replicas    int
	Provisional bool // nobody chose it, and it rises with the cluster
}

// AskForFactor makes the response have each topic's replication factor.
func AskForFactor(req *kmsg.DescribeConfigsRequest) { req.UnknownTags.Set(tagFactor, nil) }

// AsksForFactor reports whether AskForFactor has marked a request.
func AsksForFactor(req *kmsg.DescribeConfigsRequest) bool {
	_, found := tagValue(&req.UnknownTags, tagFactor)
	return found
}

// SetFactor responds to AskForFactor.
func SetFactor(topic *kmsg.DescribeConfigsResponseResource, factor Factor) {
	topic.UnknownTags.Set(tagFactor, binary.BigEndian.AppendUint16(nil, uint16(factor.Replicas)))
	if factor.Provisional {
		topic.UnknownTags.Set(tagProvisional, nil)
	}
}

// FactorOf returns the value of SetFactor, which earlier versions do not send.
func FactorOf(topic *kmsg.DescribeConfigsResponseResource) (Factor, bool) {
	if value, _ := tagValue(&topic.UnknownTags, tagFactor); len(value) == 2 {
		return Factor{Replicas: int(binary.BigEndian.Uint16(value)), Provisional: hasTag(&topic.UnknownTags, tagProvisional)}, true
	}
	return Factor{}, false
}

// Factors returns the replication factors of topics. It leaves out those that the server does not report.
func Factors(ctx context.Context, client kmsg.Requestor, topics ...string) (map[string]Factor, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	AskForFactor(req)
	for _, name := range topics { // one setting, because none would mean all
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"cleanup.policy"},
		})
	}
	resp, err := client.Request(ctx, struct{ kmsg.Request }{req}) // franz-go drops the tags of a type that it knows
	if err != nil {
		return nil, err
	}
	factors := make(map[string]Factor)
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if factor, _ := FactorOf(&r); factor.Replicas > 0 {
			factors[r.ResourceName] = factor
		}
	}
	return factors, nil
}
