package kafka

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// librdkafka and the Java client repeat a request on the connection that they have, for as long as it
// lasts. So a node in a minority answers as well as it can, and closes the connection if that did not help.

const (
	// dismissAfter lets a tool finish its few requests, and paces a client that has nowhere else to go.
	dismissAfter = time.Second
	// tagContact is an empty field of a Metadata request, and the node's health.Contact in the response.
	tagContact = 10000
)

// ContactRequest asks for the brokers and the node's contact with them. Its sender chooses nodes by
// itself, and keeps its connection.
func ContactRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	req.UnknownTags.Set(tagContact, nil)
	return req
}

// ContactOf reads the response to a ContactRequest. Earlier versions always have full contact.
func ContactOf(resp *kmsg.MetadataResponse) (c health.Contact) {
	resp.UnknownTags.Each(func(key uint32, value []byte) {
		if key == tagContact && len(value) == 1 {
			c = health.Contact(value[0])
		}
	})
	return c
}

func (s *services) contact() health.Contact {
	if s.opts.Contact == nil {
		return health.ContactFull
	}
	return s.opts.Contact()
}

func (s *services) aside(node int32) bool { return s.opts.Aside != nil && s.opts.Aside(node) }

func (s *controlServer) tellContact(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	req.UnknownTags.Each(func(key uint32, _ []byte) {
		if key == tagContact {
			resp.UnknownTags.Set(tagContact, []byte{byte(s.contact())})
		}
	})
}

// dismissIfUnserved closes the connection soon if another node may have a better response.
func (x *exchange) dismissIfUnserved(resp kmsg.Response) {
	c, contact := x.conn, x.conn.srv.contact()
	if contact < health.ContactMinority || c.inside {
		return
	}
	if unserved(resp) || contact == health.ContactCutOff && (x.change != nil || describesSettings(resp)) {
		x.pointElsewhere(resp)
		if c.dismissed.CompareAndSwap(false, true) {
			time.AfterFunc(dismissAfter, c.drain)
		}
	}
}

// describesSettings reports whether a response is from the node's metadata, with no sign of its age.
func describesSettings(resp kmsg.Response) bool {
	switch kmsg.Key(resp.Key()) {
	case kmsg.DescribeConfigs, kmsg.ListConfigResources, kmsg.DescribeACLs, kmsg.DescribeClientQuotas,
		kmsg.DescribeUserSCRAMCredentials, kmsg.ListPartitionReassignments:
		return true
	}
	return false
}

var errCannotKnow = errors.New("this node is cut off, and cannot know whether a topic exists")

// withholds reports whether a response says nothing but that topics do not exist, while the node is cut off.
// The Java admin client takes any error in it as final, but asks another node if the connection ends.
func (x *exchange) withholds(resp kmsg.Response) bool {
	r, ok := resp.(*kmsg.DescribeTopicPartitionsResponse)
	return ok && len(r.Topics) > 0 && x.conn.srv.contact() == health.ContactCutOff &&
		!slices.ContainsFunc(r.Topics, func(t kmsg.DescribeTopicPartitionsResponseTopic) bool {
			return t.ErrorCode != kerr.UnknownTopicOrPartition.Code
		})
}

// pointElsewhere changes a response so that its client tries another node.
func (x *exchange) pointElsewhere(resp kmsg.Response) {
	repeat := func(code *int16) {
		if *code == kerr.RequestTimedOut.Code { // which admin clients take as final
			*code = kerr.NotController.Code
		}
	}
	switch r := resp.(type) {
	case *kmsg.MetadataResponse: // the nodes on the other side may have lost only their registrations
		if x.fromOwnClient() {
			return // the commands choose their node, and must not wait for lost machines during a recovery
		}
		for _, b := range x.conn.srv.backend.Absent(x.conn.listener) {
			if b.Port != 0 && !slices.ContainsFunc(r.Brokers, func(listed kmsg.MetadataResponseBroker) bool { return listed.NodeID == b.ID }) {
				r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: b.ID, Host: b.Host, Port: b.Port, Rack: rackOf(b)})
			}
		}
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			repeat(&r.Topics[i].ErrorCode)
		}
	case *kmsg.DeleteTopicsResponse:
		for i := range r.Topics {
			repeat(&r.Topics[i].ErrorCode)
		}
	case *kmsg.CreatePartitionsResponse:
		for i := range r.Topics {
			repeat(&r.Topics[i].ErrorCode)
		}
	}
}

// unserved reports whether a response leaves the client without a leader or coordinator.
func unserved(resp kmsg.Response) bool {
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		return ContactOf(r) == health.ContactFull && slices.ContainsFunc(r.Topics, lacksLeaders)
	case *kmsg.DescribeTopicPartitionsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.DescribeTopicPartitionsResponseTopic) bool {
			return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.DescribeTopicPartitionsResponseTopicPartition) bool { return p.LeaderID < 0 })
		})
	case *kmsg.FindCoordinatorResponse:
		return r.ErrorCode != 0 || slices.ContainsFunc(r.Coordinators, func(c kmsg.FindCoordinatorResponseCoordinator) bool { return c.ErrorCode != 0 })
	}
	return false
}

// lacksLeaders is false for a topic with a partition that only this side of a split can serve.
func lacksLeaders(t kmsg.MetadataResponseTopic) bool {
	lacks := t.ErrorCode != 0
	for _, p := range t.Partitions {
		if p.Leader >= 0 && len(p.Replicas) == 1 {
			return false
		}
		lacks = lacks || p.Leader < 0
	}
	return lacks
}
