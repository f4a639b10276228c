package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// enter is a member's first heartbeat, with fields that replace the defaults.
func enter(versions, group, member, fields string) string {
	return fmt.Sprintf("ConsumerGroupHeartbeat %s {Group: %s, MemberID: %s, RebalanceTimeoutMillis: 300000, SubscribedTopicNames: @a, ServerAssignor: range, Topics: [], %s}",
		versions, group, member, fields)
}

// beat is a later heartbeat in the group @g.
func beat(member, epoch, fields string) string {
	return fmt.Sprintf("ConsumerGroupHeartbeat 1 {Group: @g, MemberID: %s, MemberEpoch: %s, %s}", member, epoch, fields)
}

const describeConsumers = "ConsumerGroupDescribe 1 {Groups: @g}"

// heartbeat is a case that keeps the member's epoch in a variable of the member's name.
func (s *session) heartbeat(what, member, request string) {
	if resp, ok := s.ask(what, request).(*kmsg.ConsumerGroupHeartbeatResponse); ok && resp.ErrorCode == 0 {
		s.set(member, resp.MemberEpoch)
	}
}

func consumerGroupCases(s *session) {
	s.topic("@a", 2)
	s.topic("@b", 1)
	owns := func(partitions string) string { return "Topics: {TopicID: @a, Partitions: " + partitions + "}" }
	s.heartbeat("the first member", "a", enter("1", "@g", "a", "RackID: r"))
	s.heartbeat("it has its partitions", "a", beat("a", "$a", owns("[0, 1]")))
	s.heartbeat("no change", "a", beat("a", "$a", ""))
	s.ask("one member", "ConsumerGroupDescribe 0,1 {Groups: @g, IncludeAuthorizedOperations: true}")
	s.heartbeat("the second member", "b", enter("1", "@g", "b", ""))
	s.heartbeat("the first has to revoke", "a", beat("a", "$a", ""))
	s.ask("reconciling", describeConsumers)
	s.ask("reconciling", "ListGroups 5 {TypesFilter: consumer}")
	s.heartbeat("the second waits", "b", beat("b", "$b", ""))
	s.set("old", s.vars["a"])
	s.heartbeat("the first has revoked", "a", beat("a", "$a", owns("0")))
	s.heartbeat("the same again, with the old epoch", "a", beat("a", "$old", owns("0")))
	s.heartbeat("the second gets its partition", "b", beat("b", "$b", ""))
	s.ask("stable", describeConsumers)
	s.ask("the old epoch with a lost partition", beat("a", "$old", owns("[0, 1]")))
	s.ask("a later epoch", beat("a", "$a+1", ""))
	s.ask("an unknown member", beat("x", "$a", ""))

	for _, c := range [][2]string{
		{"a member", "MemberID: a, Generation: $a,"}, {"a later epoch", "MemberID: a, Generation: $a+1,"}, {"an unknown member", "MemberID: x, Generation: $a,"},
		{"the old epoch, for a partition that it kept", "MemberID: a, Generation: $old,"}, {"no member", ""},
	} {
		s.ask(c[0], commit("8,9", "@g", c[1], "@a", "Offset: 1"))
		s.initialize("@x", "")
		s.ask(c[0], commitInTransaction("5,6", c[1]))
		s.must(endTransaction("5", false))
	}
	s.ask("the old epoch, for a partition that it lost", commit("9", "@g", "MemberID: a, Generation: $old,", "@a", "Partition: 1"))
	for _, c := range [][2]string{{"a member", "MemberID: a, MemberEpoch: $a"}, {"the old epoch", "MemberID: a, MemberEpoch: $old"}, {"an unknown member", "MemberID: x, MemberEpoch: 1"}, {"no member", ""}} {
		s.ask(c[0], "OffsetFetch 9 {Groups: {Group: @g, "+c[1]+"}}")
	}
	s.ask("a consumer group", "DescribeGroups 5,6 {Groups: @g}")
	s.ask("a consumer group", "DeleteGroups 2 {Groups: @g}")
	s.ask("subscribed and other topics", "OffsetDelete 0 {Group: @g, Topics: [{Topic: @a, Partitions: {}}, {Topic: @b, Partitions: {}}]}")
	s.ask("a consumer group", "Heartbeat 4 {Group: @g, MemberID: a, Generation: $a}")

	s.ask("the second leaves", beat("b", "-1", ""))
	s.ask("it leaves again", beat("b", "-1", ""))
	s.heartbeat("the first gets all", "a", beat("a", "$a", ""))
	s.heartbeat("another topic", "a", beat("a", "$a", "SubscribedTopicNames: [@a, @b, @none]"))
	s.heartbeat("it joins again", "a", enter("1", "@g", "a", "SubscribedTopicNames: @b"))
	s.ask("the last leaves", beat("a", "-1", ""))
	s.ask("empty", describeConsumers, "AssignmentEpoch")
	s.ask("an empty consumer group", "ListGroups 5 {}")
	s.ask("an empty consumer group", "DeleteGroups 2 {Groups: @g}")
	s.ask("unknown and empty names", "ConsumerGroupDescribe 1 {Groups: [@g, '']}")
}

func heartbeatErrorCases(s *session) {
	s.topic("@a", 1)
	s.ask("the broker chooses the id", enter("0", "@old", "''", ""))
	for i, c := range [][2]string{
		{"an empty group name", "Group: ''"}, {"a blank group name", "Group: ' '"}, {"no member id", "MemberID: ''"}, {"an empty instance", "InstanceID: ''"}, {"an empty rack", "RackID: ''"},
		{"no rebalance timeout", "RebalanceTimeoutMillis: -1"}, {"null partitions", "Topics: null"}, {"owned partitions", "Topics: {TopicID: @a, Partitions: 0}"},
		{"no subscription", "SubscribedTopicNames: null"}, {"an empty subscription", "SubscribedTopicNames: []"}, {"an unknown topic", "SubscribedTopicNames: @none"},
		{"an unknown assignor", "ServerAssignor: what"}, {"the default assignor", "ServerAssignor: null"}, {"an invalid pattern", "SubscribedTopicRegex: '('"},
		{"epoch 1 in an unknown group", "MemberEpoch: 1"}, {"leaving an unknown group", "MemberEpoch: -1"}, {"epoch -2 without an instance", "MemberEpoch: -2"}, {"epoch -3", "MemberEpoch: -3"},
	} {
		s.ask(c[0], enter("1", fmt.Sprint("@g", i), "a", c[1]))
	}
	s.await("#@a", enter("1", "@g", "a", "SubscribedTopicNames: null, SubscribedTopicRegex: '@.'"))
	s.ask("a pattern", describeConsumers, "Epoch AssignmentEpoch MemberEpoch")
}

func staticConsumerCases(s *session) {
	s.topic("@a", 1)
	s.heartbeat("an instance", "a", enter("1", "@g", "a", "InstanceID: i"))
	s.ask("the instance twice", enter("1", "@g", "b", "InstanceID: i"))
	s.ask("another member with the instance", beat("b", "$a", "InstanceID: i"))
	s.ask("an unknown instance", beat("a", "$a", "InstanceID: other"))
	s.ask("it leaves for a while", beat("a", "-2", "InstanceID: i"))
	s.ask("an absent instance", describeConsumers)
	s.heartbeat("it returns", "b", enter("1", "@g", "b", "InstanceID: i"))
	s.ask("the replaced member", beat("a", "$a", "InstanceID: i"))
	s.ask("by instance", "LeaveGroup 5 {Group: @g, Members: [{InstanceID: i}, {InstanceID: other}]}")
	s.ask("after it was removed", beat("b", "$b", "InstanceID: i"))
}

func migrationCases(s *session) {
	s.topic("@a", 2)
	topic := s.expand("@a")
	wish := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	share := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0, 1}}}}
	classic := fmt.Sprintf("ProtocolType: consumer, Protocols: {Name: range, Metadata: %+q}, ", wish.AppendTo(nil))
	const encoded = "ProtocolMetadata MemberAssignment"

	s.must(join("3", "@g", classic))
	s.must(fmt.Sprintf("SyncGroup 3 {Group: @g, MemberID: $m1, Generation: 1, GroupAssignment: {MemberID: $m1, MemberAssignment: %+q}}", share.AppendTo(nil)))
	s.ask("a classic group", describeConsumers)
	s.heartbeat("into a classic group", "z", enter("1", "@g", "z", ""))
	s.ask("both kinds of members", describeConsumers)
	s.ask("the classic member", "Heartbeat 4 {Group: @g, MemberID: $m1, Generation: 1}")
	s.ask("the classic member", commit("8", "@g", "MemberID: $m1, Generation: 1,", "@a", ""))
	s.set("generation", s.ask("the classic member", join("9", "@g", classic+"MemberID: $m1")).(*kmsg.JoinGroupResponse).Generation)
	s.ask("the classic member", "SyncGroup 5 {ProtocolType: consumer, Protocol: range, Group: @g, MemberID: $m1, Generation: $generation}", encoded)
	s.ask("an old generation", "Heartbeat 4 {Group: @g, MemberID: $m1, Generation: 1}")
	s.ask("another protocol type", join("9", "@g", ""), "MemberID")
	s.heartbeat("the new member gets its partition", "z", beat("z", "$z", ""))
	s.ask("the new member leaves", beat("z", "-1", ""))
	s.ask("classic again", "DescribeGroups 6 {Groups: @g}", encoded)

	s.forget()
	s.must(join("3", "@other", ""))
	s.ask("into a group of another protocol type", enter("1", "@other", "z", ""))
	s.must(commit("8", "@offsets", "", "@a", "Offset: 4"))
	s.ask("into a group of offsets", enter("1", "@offsets", "z", ""))
	s.ask("its offsets", fetchOffsets("9", "@offsets", "", ""))
}

func groupConfigCases(s *session) {
	s.topic("@a", 1)
	s.ask("the defaults", describeConfigs("4", groupResource, "@g", "[consumer.session.timeout.ms, consumer.heartbeat.interval.ms]", ""))
	s.ask("an empty name", describeConfigs("4", groupResource, "''", "null", ""))
	s.ask("an empty name", alterConfigs("1", groupResource, "''", configs("consumer.session.timeout.ms=50000")))
	for setting := range strings.FieldsSeq(`consumer.session.timeout.ms=50000 consumer.session.timeout.ms=1000 consumer.session.timeout.ms=61000
		consumer.heartbeat.interval.ms=100 consumer.heartbeat.interval.ms=x streams.num.standby.replicas=1 what=1`) {
		s.trySetting(groupResource, "@g", setting)
	}
	s.must(alterConfigs("1", groupResource, "@g", configs("consumer.heartbeat.interval.ms=6000")))
	s.await("HeartbeatIntervalMillis=6000", enter("1", "@g", "a", "")) // coordinators learn of a change a moment later
	s.forget()
	s.ask("a configured interval", enter("1", "@g", "a", ""))
	s.ask("groups", "ListConfigResources 1 {ResourceTypes: 32}")
}
