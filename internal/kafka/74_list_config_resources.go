package kafka

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ListConfigResources (key 74) (KIP-1142)
//
//	0    subscriptions to client metrics (KIP-714), which there are none of
//	1    the types that are asked for; none means all
//
// What has configurations: topics, live brokers, and groups for which something is set.
// Client metrics have none here, and there are no broker loggers.
var listConfigResourcesAPI = declaration{
	handler:  synchronous((*controlServer).listConfigResources),
	versions: versions(0, 1),
	shape:    mustShape("[1]@1+"),
	area:     administrationArea,
	rule:     rule{cluster: auth.DescribeConfigs},
	audit:    notAudited,
	route:    route{to: ToAnyNode, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: mayShowOldSettings,
}

func (s *controlServer) listConfigResources(_ context.Context, x *exchange, req *kmsg.ListConfigResourcesRequest) *kmsg.ListConfigResourcesResponse {
	resp := kmsg.NewPtrListConfigResourcesResponse()
	resp.ErrorCode = codeOf(x.cluster())
	if resp.ErrorCode != 0 || x.version == 0 {
		return resp
	}
	for _, kind := range req.ResourceTypes {
		switch kmsg.ConfigResourceType(kind) {
		case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
			kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig:
		default:
			resp.ErrorCode = kerr.UnsupportedVersion.Code // as in Kafka
			return resp
		}
	}
	add := func(kind int8, name string) {
		r := kmsg.NewListConfigResourcesResponseConfigResource()
		r.Type = kind
		r.Name = name
		resp.ConfigResources = append(resp.ConfigResources, r)
	}
	wanted := func(kind int8) bool {
		return len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, kind)
	}
	if wanted(backend.ConfigGroup) {
		for _, name := range s.backend.ConfiguredGroups() {
			add(backend.ConfigGroup, name)
		}
	}
	if wanted(backend.ConfigBroker) {
		for _, b := range s.brokers(x.conn.listener) {
			add(backend.ConfigBroker, strconv.Itoa(int(b.ID)))
		}
	}
	if wanted(backend.ConfigTopic) {
		for _, t := range s.backend.Topics() {
			add(backend.ConfigTopic, t.Name)
		}
	}
	return resp
}
