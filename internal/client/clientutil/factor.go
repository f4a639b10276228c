package clientutil

import (
	"context"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Factor is a topic's replication factor.
type Factor struct {
	Replicas    int
	Provisional bool // nobody chose it, and it rises with the cluster
}

// FactorOf returns a topic's replication factor, from the response to a request with tagged.WantFactor.
// Kafka and earlier versions do not send it.
func FactorOf(topic *kmsg.DescribeConfigsResponseResource) (Factor, bool) {
	replicas, ok := tagged.Factor.Get(topic)
	if !ok {
		return Factor{}, false
	}
	return Factor{Replicas: int(replicas), Provisional: tagged.ProvisionalFactor.In(topic)}, true
}

// Factors returns the replication factors of topics. It leaves out those that the server does not report.
func Factors(ctx context.Context, client kmsg.Requestor, topics ...string) (map[string]Factor, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	tagged.WantFactor.Mark(req)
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
