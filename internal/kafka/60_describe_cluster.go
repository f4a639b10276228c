package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// DescribeCluster (key 60)
//
//	0    flexible
//	1    endpoints of brokers or of controllers: brokers only
//	2    fenced brokers, on request: those that are not live (KIP-1073)
var describeClusterAPI = declaration{
	handler:  synchronous((*controlServer).describeCluster),
	versions: versions(0, 2),
	shape:    mustShape("1 1@1+ 1@2+"),
	area:     administrationArea,
	rule:     rule{anyCaller: true},
	audit:    notAudited,
	route:    route{to: ToCustomRoute, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2 s 1@1+ s 4 [{ 4 s 4 s 1@2+ }] 4"),
}

const (
	endpointBrokers     = 1
	endpointControllers = 2
)

func (s *controlServer) describeCluster(_ context.Context, x *exchange, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ControllerID = -1
	if x.version >= 1 && req.EndpointType != endpointBrokers {
		err := backend.Errorf(kerr.UnsupportedEndpointType, "only endpoints of brokers are known")
		if req.EndpointType == endpointControllers {
			err = backend.Errorf(kerr.MismatchedEndpointType, "raftsman has no KRaft controllers: connect with bootstrap.servers")
		}
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = messageOf(err)
		resp.EndpointType = req.EndpointType
		return resp
	}
	brokers := s.brokers(x.conn.listener)
	resp.EndpointType = endpointBrokers
	resp.ClusterID = s.backend.ClusterID()
	resp.ControllerID = s.controller(brokers)
	for _, b := range brokers {
		rb := kmsg.NewDescribeClusterResponseBroker()
		rb.NodeID = b.ID
		rb.Host = b.Host
		rb.Port = b.Port
		rb.Rack = rackOf(b)
		resp.Brokers = append(resp.Brokers, rb)
	}
	if req.IncludeFencedBrokers {
		for _, b := range s.backend.Absent(x.conn.listener) {
			rb := kmsg.NewDescribeClusterResponseBroker()
			rb.NodeID = b.ID
			rb.Host = b.Host
			rb.Port = b.Port
			rb.Rack = rackOf(b)
			rb.IsFenced = true
			resp.Brokers = append(resp.Brokers, rb)
		}
	}
	if tagged.WantStanding.In(req) {
		tagged.Standing.Set(resp, new(s.opts.Gate.Standing(x.caller)))
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = x.clusterOperations()
	}
	return resp
}
