package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// ContactRequest asks for the brokers and the node's contact with them. Its sender chooses nodes by
// itself, and keeps its connection.
func ContactRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	tagged.WantContact.Mark(req)
	return req
}

// ContactOf reads the response to a ContactRequest. Earlier versions always have full contact.
func ContactOf(resp *kmsg.MetadataResponse) health.Contact {
	contact, _ := tagged.Contact.Get(resp)
	return health.Contact(contact)
}

// metadataLacksLeaders reports whether a response has a topic that another node might serve better. It is
// false for the response to a ContactRequest.
func metadataLacksLeaders(response kmsg.Response) bool {
	resp := response.(*kmsg.MetadataResponse)
	return ContactOf(resp) == health.ContactFull && slices.ContainsFunc(resp.Topics, lacksLeaders)
}

// lacksLeaders is false for a topic with a partition that only this side of a split can serve.
func lacksLeaders(t kmsg.MetadataResponseTopic) bool {
	lacks := t.ErrorCode != 0
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			lacks = true
		} else if len(p.Replicas) == 1 {
			return false
		}
	}
	return lacks
}

// addAbsentBrokers lists the nodes on the other side of a split, which may have lost only their registrations.
func addAbsentBrokers(x *exchange, response kmsg.Response) {
	if x.fromOwnClient() {
		return // the commands choose their node, and must not wait for lost machines during a recovery
	}
	resp := response.(*kmsg.MetadataResponse)
	for _, b := range x.conn.srv.backend.Absent(x.conn.listener) {
		isListed := slices.ContainsFunc(resp.Brokers, func(listed kmsg.MetadataResponseBroker) bool { return listed.NodeID == b.ID })
		if b.Port != 0 && !isListed {
			resp.Brokers = append(resp.Brokers, metadataBroker(b))
		}
	}
}

func metadataBroker(b backend.Broker) kmsg.MetadataResponseBroker {
	return kmsg.MetadataResponseBroker{NodeID: b.ID, Host: b.Host, Port: b.Port, Rack: rackOf(b)}
}
