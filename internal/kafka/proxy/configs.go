package proxy

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
)

// describeConfigs: a node describes itself under its own number. What is asked for
// under the gateway's is the home node's.
func (s *session) describeConfigs(ctx context.Context, call *kafka.Call, req *kmsg.DescribeConfigsRequest) {
	if !slices.ContainsFunc(req.Resources, func(r kmsg.DescribeConfigsRequestResource) bool { return ofBroker(r.ResourceType, r.ResourceName) }) {
		s.anyNode(ctx, call, nil)
		return
	}
	s.go_(func() {
		resp := kmsg.NewPtrDescribeConfigsResponse()
		resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
		for i := range req.Resources {
			resp.Resources[i] = s.describeOne(call, req, &req.Resources[i])
		}
		call.Reply(resp)
	})
}

// ofBroker says whether a resource is one broker.
func ofBroker(kind kmsg.ConfigResourceType, name string) bool {
	return kind == kmsg.ConfigResourceTypeBroker && name != ""
}

func (s *session) describeOne(call *kafka.Call, req *kmsg.DescribeConfigsRequest, r *kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResource {
	one := *req
	one.Resources = []kmsg.DescribeConfigsRequestResource{*r}
	node, found := s.g.view.home()
	if id, err := strconv.ParseInt(r.ResourceName, 10, 32); ofBroker(r.ResourceType, r.ResourceName) && err == nil {
		if int32(id) != NodeID {
			node = int32(id)
			_, found = s.g.view.address(node)
		}
		one.Resources[0].ResourceName = strconv.Itoa(int(node))
	}
	var err error = kerr.BrokerNotAvailable
	if found {
		var resp kmsg.Response
		resp, err = s.ask(node, &one, call.ClientID(), anyLimit)
		if err == nil {
			if told := resp.(*kmsg.DescribeConfigsResponse).Resources; len(told) == 1 {
				told[0].ResourceName = r.ResourceName
				return told[0]
			}
			err = kerr.UnknownServerError
		}
	}
	rr := kmsg.NewDescribeConfigsResponseResource()
	rr.ResourceType = r.ResourceType
	rr.ResourceName = r.ResourceName
	rr.ErrorCode, rr.ErrorMessage = kerr.BrokerNotAvailable.Code, kmsg.StringPtr("the node can't be asked: "+err.Error())
	return rr
}

const noConfigs = "broker 0 is the gateway, which has no configurations: name a node, or all of them with an empty name"

func (s *session) alterConfigs(ctx context.Context, call *kafka.Call, req *kmsg.AlterConfigsRequest) {
	self := func(r kmsg.AlterConfigsRequestResource) bool { return ofGateway(r.ResourceType, r.ResourceName) }
	if !slices.ContainsFunc(req.Resources, self) {
		s.anyNode(ctx, call, nil)
		return
	}
	resp := kmsg.NewPtrAlterConfigsResponse()
	for _, r := range req.Resources {
		rr := kmsg.NewAlterConfigsResponseResource()
		rr.ResourceType = r.ResourceType
		rr.ResourceName = r.ResourceName
		rr.ErrorCode, rr.ErrorMessage = kerr.InvalidRequest.Code, kmsg.StringPtr(noConfigs)
		resp.Resources = append(resp.Resources, rr)
	}
	call.Reply(resp)
}

func (s *session) incrementalAlterConfigs(ctx context.Context, call *kafka.Call, req *kmsg.IncrementalAlterConfigsRequest) {
	self := func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
		return ofGateway(r.ResourceType, r.ResourceName)
	}
	if !slices.ContainsFunc(req.Resources, self) {
		s.anyNode(ctx, call, nil)
		return
	}
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, r := range req.Resources {
		rr := kmsg.NewIncrementalAlterConfigsResponseResource()
		rr.ResourceType = r.ResourceType
		rr.ResourceName = r.ResourceName
		rr.ErrorCode, rr.ErrorMessage = kerr.InvalidRequest.Code, kmsg.StringPtr(noConfigs)
		resp.Resources = append(resp.Resources, rr)
	}
	call.Reply(resp)
}

func ofGateway(kind kmsg.ConfigResourceType, name string) bool {
	return ofBroker(kind, name) && name == strconv.Itoa(int(NodeID))
}
