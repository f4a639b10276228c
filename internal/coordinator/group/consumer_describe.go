package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupDescribe
//
//	1    the protocol of each member (KIP-1099)
//
// A classic group is not found, after which clients send DescribeGroups.

func (m *Machine) describeConsumers(w waiter, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	for _, name := range req.Groups {
		one := kmsg.NewConsumerGroupDescribeResponseGroup()
		one.Group = name
		switch g := m.groups[name]; {
		case name == "":
			one.ErrorCode = kerr.InvalidGroupID.Code
		case g == nil:
			one.ErrorCode, one.ErrorMessage = kerr.GroupIDNotFound.Code, new(fmt.Sprintf("Group %s not found.", name))
		case g.consumers == nil:
			one.ErrorCode, one.ErrorMessage = kerr.GroupIDNotFound.Code, new(fmt.Sprintf("Group %s is not a consumer group.", name))
		default:
			one.State, one.Epoch, one.AssignmentEpoch, one.AssignorName = g.state.String(), g.generation, g.generation, g.consumers.assignor
			for _, x := range g.consumers.sorted() {
				one.Members = append(one.Members, x.describe(m.topics))
			}
		}
		resp.Groups = append(resp.Groups, one)
	}
	m.reply(w, resp)
}

func (x *consumer) describe(topics *Topics) kmsg.ConsumerGroupDescribeResponseGroupMember {
	y := kmsg.NewConsumerGroupDescribeResponseGroupMember()
	y.MemberID, y.InstanceID, y.RackID, y.MemberEpoch = x.id, orNull(x.instance), orNull(x.rack), x.epoch
	y.ClientID, y.ClientHost = x.client.ID, x.client.Host
	y.SubscribedTopics, y.SubscribedTopicRegex = x.subscription.names, new(x.subscription.regex())
	y.Assignment, y.TargetAssignment = topics.describe(x.assigned.union(x.revoking)), topics.describe(x.target)
	if y.MemberType = 1; x.classic != nil {
		y.MemberType = 0
	}
	return y
}

// describe leaves out topics that were deleted.
func (t *Topics) describe(s partitionSet) (a kmsg.Assignment) {
	for id, indexes := range s.byTopic() {
		if topic := t.byID[id]; topic != nil {
			a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: topic.Name, Partitions: indexes})
		}
	}
	return a
}
