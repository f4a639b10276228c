package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/kafka"
)

// What any node can answer is asked of the home node, in order. What only reads
// is asked of another if the node is lost. What changes something may have been
// done: then the client's connection ends, as it does when a broker dies.
//
// In the answers the nodes become the one broker NodeID: as broker, controller,
// coordinator, leader and only replica. Who is missing is told as it is:
// partitions without a leader, coordinators that there are none of.

const (
	anyLimit   = 30 * time.Second // for an answer
	homeLimit  = 5 * time.Second  // for a node to be there
	anyTries   = 3
	adminSlack = 10 * time.Second
)

// adminTimeout is how long the answer to a change may take.
func adminTimeout(millis int32) time.Duration {
	return time.Duration(max(millis, 0))*time.Millisecond + adminSlack + anyLimit
}

// reads says whether a request changes nothing, or nothing that matters.
func reads(req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.MetadataRequest, *kmsg.FindCoordinatorRequest, *kmsg.InitProducerIDRequest, *kmsg.DescribeClusterRequest,
		*kmsg.DescribeQuorumRequest, *kmsg.DescribeConfigsRequest, *kmsg.ListPartitionReassignmentsRequest,
		*kmsg.DescribeTopicPartitionsRequest, *kmsg.ListConfigResourcesRequest, *kmsg.DescribeACLsRequest,
		*kmsg.DescribeClientQuotasRequest, *kmsg.DescribeUserSCRAMCredentialsRequest, *kmsg.UpdateFeaturesRequest:
		return true
	}
	return false
}

// anyNode forwards a request to the home node. rewrite makes the client's answer
// of the node's; nil leaves it as it is.
func (s *session) anyNode(ctx context.Context, call *kafka.Call, rewrite func(kmsg.Response)) {
	s.forward(ctx, call, call.Request, -1, rewrite, 1)
}

// forward sends a request to a node, or with -1 to the home node.
func (s *session) forward(ctx context.Context, call *kafka.Call, req kmsg.Request, to int32, rewrite func(kmsg.Response), try int) {
	node := to
	if node < 0 {
		hctx, cancel := context.WithTimeout(ctx, homeLimit)
		var err error
		node, err = s.g.view.awaitHome(hctx)
		cancel()
		if err != nil {
			s.client.Abort(err)
			return
		}
	}
	api := kmsg.NameForKey(req.Key())
	lost := func(err error) {
		if try < anyTries && to < 0 && reads(req) && s.ctx.Err() == nil {
			s.g.metrics.retried.WithLabelValues(api).Inc()
			s.later(func() { s.forward(s.ctx, call, req, to, rewrite, try+1) })
			return
		}
		s.client.Abort(fmt.Errorf("%s at node %d: %w", api, node, err))
	}
	if !s.takes(node, req) {
		return
	}
	l, err := s.link(node, classOther)
	if err != nil {
		lost(err)
		return
	}
	f := newFlight(req, call.ClientID())
	f.deadline = time.Now().Add(limitOf(req))
	f.done = func(body []byte, release func(), _ bool, err error) {
		if err != nil {
			lost(err)
			return
		}
		if rewrite == nil {
			call.ReplyBody(body)
			release()
			return
		}
		resp, err := decode(req, body)
		release()
		if err != nil {
			s.client.Abort(err)
			return
		}
		rewrite(resp)
		call.Reply(resp)
	}
	s.g.metrics.forwarded.WithLabelValues(api).Inc()
	if err := l.send(f); err != nil {
		lost(err)
	}
}

// later does f in the background, unless the session is closed.
func (s *session) later(f func()) {
	s.background(func() {
		_ = pace.Sleep(s.ctx, retryPause) // the loop looks at ctx
		f()
	})
}

// limitOf is how long a node's answer may take.
func limitOf(req kmsg.Request) time.Duration {
	if t, ok := req.(interface{ Timeout() int32 }); ok {
		return adminTimeout(t.Timeout())
	}
	return anyLimit
}

// errDown stands for the response of a node that the gateway does not reach, or has lost while it waited.
var errDown = errors.New("the node is down")

// allNodes asks all nodes, and hands each answer over. A node that is down counts while the cluster lists it.
func (s *session) allNodes(call *kafka.Call, req kmsg.Request, each func(node int32, resp kmsg.Response, err error)) {
	hctx, cancel := context.WithTimeout(s.ctx, homeLimit)
	_, err := s.g.view.awaitHome(hctx)
	s.g.view.awaitListed(hctx)
	cancel()
	nodes := s.g.view.upOrListed()
	if err != nil || len(nodes) == 0 {
		each(-1, nil, errNoNode)
		return
	}
	type answer struct {
		node int32
		resp kmsg.Response
		err  error
	}
	ch := make(chan answer, len(nodes))
	for _, node := range nodes {
		if _, there := s.g.view.address(node); !there {
			ch <- answer{node: node, err: errDown}
			continue
		}
		s.go_(func() {
			resp, err := s.ask(node, req, call.ClientID(), anyLimit)
			ch <- answer{node, resp, err}
		})
	}
	answers := make([]answer, 0, len(nodes))
	for range nodes {
		answers = append(answers, <-ch)
	}
	slices.SortFunc(answers, func(a, b answer) int { return int(a.node - b.node) })
	for _, a := range answers {
		if _, there := s.g.view.address(a.node); a.err != nil && !there {
			a.err = errDown
		}
		each(a.node, a.resp, a.err)
	}
}

// listingCode is the error code of a listing that the nodes' responses make up.
func listingCode(tally *clientutil.Tally) int16 {
	err := tally.Err()
	if err == nil {
		return 0
	}
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

// rewriteMetadata makes the nodes one broker, after it has taken in what they say.
func (s *session) rewriteMetadata(resp kmsg.Response) {
	r := resp.(*kmsg.MetadataResponse)
	if r.Version >= 7 { // with leader epochs
		s.g.view.learn(r.Topics)
	}
	r.UnknownTags = kmsg.Tags{} // they describe the node
	self := kmsg.NewMetadataResponseBroker()
	self.NodeID = NodeID
	self.Host, self.Port = address(s.client.Advertised)
	r.Brokers = []kmsg.MetadataResponseBroker{self}
	r.ControllerID = NodeID
	only := []int32{NodeID}
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			p.Leader, p.Replicas, p.ISR, p.OfflineReplicas = onOneBroker(p.Leader, only)
		}
	}
}

// onOneBroker tells of a partition whose replicas are all on the one broker.
func onOneBroker(leader int32, only []int32) (leads int32, replicas, isr, offline []int32) {
	if leader < 0 {
		return leader, only, nil, only
	}
	return NodeID, only, only, nil
}

// rewriteTopicPartitions makes the nodes one broker.
func rewriteTopicPartitions(resp kmsg.Response) {
	only := []int32{NodeID}
	r := resp.(*kmsg.DescribeTopicPartitionsResponse)
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			p.LeaderID, p.Replicas, p.ISR, p.OfflineReplicas = onOneBroker(p.LeaderID, only)
		}
	}
}

func (s *session) rewriteCoordinators(req *kmsg.FindCoordinatorRequest, resp kmsg.Response) {
	r := resp.(*kmsg.FindCoordinatorResponse)
	rewrite := func(key string, code int16, node *int32, host *string, port *int32) {
		if code != 0 {
			return
		}
		s.g.view.setCoordinator(coordinated{req.CoordinatorType, key}, *node)
		*node = NodeID
		*host, *port = address(s.client.Advertised)
	}
	if r.Version < 4 {
		rewrite(req.CoordinatorKey, r.ErrorCode, &r.NodeID, &r.Host, &r.Port)
		return
	}
	for i := range r.Coordinators {
		c := &r.Coordinators[i]
		rewrite(c.Key, c.ErrorCode, &c.NodeID, &c.Host, &c.Port)
	}
}

func (s *session) rewriteCluster(resp kmsg.Response) {
	r := resp.(*kmsg.DescribeClusterResponse)
	if r.ErrorCode != 0 {
		return
	}
	self := kmsg.NewDescribeClusterResponseBroker()
	self.NodeID = NodeID
	self.Host, self.Port = address(s.client.Advertised)
	r.Brokers = []kmsg.DescribeClusterResponseBroker{self}
	r.ControllerID = NodeID
}

// rewriteQuorum: the only broker there is decides about the cluster.
func rewriteQuorum(resp kmsg.Response) {
	for _, t := range resp.(*kmsg.DescribeQuorumResponse).Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == 0 {
				self := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
				self.ReplicaID, self.LogEndOffset = NodeID, p.HighWatermark
				p.LeaderID, p.CurrentVoters = NodeID, []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{self}
			}
		}
	}
}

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
		if resp, err = s.ask(node, &one, call.ClientID(), anyLimit); err == nil {
			if told := resp.(*kmsg.DescribeConfigsResponse).Resources; len(told) == 1 {
				told[0].ResourceName = r.ResourceName
				return told[0]
			}
			err = kerr.UnknownServerError
		}
	}
	rr := kmsg.NewDescribeConfigsResponseResource()
	rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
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
		rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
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
		rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
		rr.ErrorCode, rr.ErrorMessage = kerr.InvalidRequest.Code, kmsg.StringPtr(noConfigs)
		resp.Resources = append(resp.Resources, rr)
	}
	call.Reply(resp)
}

func ofGateway(kind kmsg.ConfigResourceType, name string) bool {
	return ofBroker(kind, name) && name == strconv.Itoa(int(NodeID))
}
