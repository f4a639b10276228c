package differential

import (
	"fmt"
	"strings"
)

// commit commits an offset. The fields of the member end with a comma.
func commit(versions, group, member, topic, partition string) string {
	return fmt.Sprintf("OffsetCommit %s {Group: %s, %s Topics: {Topic: %s, Partitions: {%s}}}", versions, group, member, topic, partition)
}

// fetchOffsets asks for partition 0 of a topic, or for all topics if that is empty.
func fetchOffsets(versions, group, topic, request string) string {
	topics := "null"
	if topic != "" {
		topics = "{Topic: " + topic + ", Partitions: 0}"
	}
	return fmt.Sprintf("OffsetFetch %s {Group: %[2]s, Topics: %[3]s, Groups: {Group: %[2]s, Topics: %[3]s}, %s}", versions, group, topics, request)
}

// join has fields that replace the defaults.
func join(versions, group, fields string) string {
	return fmt.Sprintf("JoinGroup %s {Group: %s, SessionTimeoutMillis: 300000, RebalanceTimeoutMillis: 300000, ProtocolType: test, Protocols: {Name: range, Metadata: wish}, %s}",
		versions, group, fields)
}

// chosen is the protocol of join, as SyncGroup repeats it.
const chosen = "ProtocolType: test, Protocol: range, "

func commitCases(s *session) {
	s.topic("@a", 2)
	s.ask("an unknown group", fetchOffsets("1,2,7,8,10", "@g", "@a", ""))
	s.ask("without a member", commit("1-10", "@g", "", "@a", "Offset: $v, LeaderEpoch: 3, Metadata: note"))
	s.ask("an offset", fetchOffsets("1-10", "@g", "@a", ""))
	s.ask("all offsets", fetchOffsets("2,8,10", "@g", "", ""))
	s.ask("an unknown topic", fetchOffsets("7,9,10", "@g", "@none", ""))
	s.ask("an empty group name", fetchOffsets("7,9", "''", "@none", ""))
	s.ask("no topics", "OffsetFetch 7 {Group: @g, Topics: []}")
	s.ask("two groups", "OffsetFetch 8 {Groups: [{Group: @g}, {Group: @none}]}")
	s.ask("an unknown topic", commit("2,9,10", "@g", "", "@none", ""))
	s.ask("an unknown partition", commit("9,10", "@g", "", "@a", "Partition: 2"))
	s.ask("long metadata", commit("9", "@g", "", "@a", "Metadata: "+strings.Repeat("x", 4097)))
	s.ask("a negative offset and null metadata", commit("9", "@g", "", "@a", "Offset: -5"))
	s.ask("a negative offset and null metadata", fetchOffsets("9", "@g", "@a", ""))
	s.ask("a member of an unknown group", commit("8,9", "@none", "Generation: 1, MemberID: x,", "@a", ""))
	s.ask("a member of an empty group", commit("8,9", "@g", "Generation: 1, MemberID: x,", "@a", ""))
	s.ask("an empty group name", commit("9", "''", "", "@a", "Partition: 1"))
	s.ask("a group of offsets", "DescribeGroups 5 {Groups: @g}")
	s.ask("a group of offsets", "ListGroups 5 {}")

	remove := func(what, group, topic, partition string) {
		s.ask(what, fmt.Sprintf("OffsetDelete 0 {Group: %s, Topics: {Topic: %s, Partitions: {%s}}}", group, topic, partition))
	}
	remove("an unknown group", "@none", "@a", "")
	remove("an empty group name", "''", "@a", "")
	remove("an unknown topic", "@g", "@none", "")
	remove("an unknown partition", "@g", "@a", "Partition: 2")
	remove("no offset", "@g", "@a", "Partition: 1")
	s.must(commit("9", "@g", "", "@a", "Partition: 1, Offset: 1"))
	remove("an offset", "@g", "@a", "")
	s.ask("a deleted offset", fetchOffsets("9", "@g", "", ""))
	s.ask("an unknown group", "DeleteGroups 0-3 {Groups: @none}")
	s.ask("a group of offsets", "DeleteGroups 2 {Groups: @g}")
	s.ask("a deleted group", fetchOffsets("9", "@g", "", ""))
	s.ask("an empty name", "DeleteGroups 2,3 {Groups: ''}")
}

func classicGroupCases(s *session) {
	s.topic("@a", 1)
	s.ask("a new member", join("4,9", "@pending$v", ""))
	s.forget()
	s.ask("a new member", join("0,3", "@old$v", ""))
	for _, c := range [][3]string{
		{"an empty group name", "''"}, {"a short session", "@x", "SessionTimeoutMillis: 1"}, {"a long session", "@x", "SessionTimeoutMillis: 2000000"},
		{"no protocols", "@x", "Protocols: []"}, {"no protocol type", "@y", "ProtocolType: ''"}, {"a member of an unknown group", "@z", "MemberID: x"},
		{"an unknown member", "@old3", "MemberID: x"}, {"another protocol type", "@old3", "ProtocolType: other"}, {"another protocol", "@old3", "Protocols: {Name: other}"},
	} {
		s.ask(c[0], join("9", c[1], c[2]), "MemberID")
	}
	s.forget()
	s.ask("asking for an id", join("9", "@g", ""))
	s.ask("with the id", join("9", "@g", "MemberID: $m1"))
	const member = "Group: @g, MemberID: $m1, Generation: 1, "
	s.ask("before the assignment", "DescribeGroups 5 {Groups: @g}")
	s.ask("before the assignment", "Heartbeat 4 {"+member+"}")
	s.ask("before the assignment", commit("9", "@g", member, "@a", ""))
	s.ask("another protocol", "SyncGroup 5 {"+chosen+member+"Protocol: other}")
	s.ask("no protocol", "SyncGroup 5 {"+member+"}")
	s.ask("the leader", "SyncGroup 0-5 {"+chosen+member+"GroupAssignment: {MemberID: $m1, MemberAssignment: share}}")
	s.ask("a member", "Heartbeat 0-4 {"+member+"}")
	s.ask("a member", commit("2,9", "@g", member, "@a", ""))
	for _, c := range [][2]string{
		{"an old generation", "Generation: 0"}, {"a later generation", "Generation: 2"}, {"an unknown member", "MemberID: x"}, {"an unknown group", "Group: @none"},
		{"an empty group name", "Group: ''"}, {"no member", "MemberID: '', Generation: -1"}, {"an unknown instance", "InstanceID: i"},
	} {
		s.ask(c[0], "Heartbeat 4 {"+member+c[1]+"}")
		s.ask(c[0], "SyncGroup 5 {"+chosen+member+c[1]+"}")
		if c[1] != "Group: ''" { // another scenario has that group
			s.ask(c[0], commit("9", "@g", member+c[1]+",", "@a", ""))
		}
	}
	s.ask("a stable group", "DescribeGroups 0-6 {Groups: @g}")
	s.ask("authorized operations", "DescribeGroups 3,6 {Groups: [@g, @none], IncludeAuthorizedOperations: true}", "Members")
	s.ask("an unknown group", "DescribeGroups 0,5,6 {Groups: @none}")
	s.ask("stable groups", "ListGroups 4,5 {StatesFilter: Stable}")
	s.ask("a state in lower case", "ListGroups 5 {StatesFilter: stable, TypesFilter: CLASSIC}")
	s.ask("an unknown state", "ListGroups 5 {StatesFilter: what}")
	s.ask("an unknown type", "ListGroups 5 {TypesFilter: what}")
	s.ask("all groups", "ListGroups 0,3 {}")
	s.ask("a group with members", "DeleteGroups 2,3 {Groups: @g}")
	s.ask("a group with members", "OffsetDelete 0 {Group: @g, Topics: {Topic: @a, Partitions: {}}}")
	s.ask("an unknown member", "LeaveGroup 0,2,3,5 {Group: @g, MemberID: x, Members: {MemberID: x}}")
	s.ask("an unknown group", "LeaveGroup 2,5 {Group: @none, MemberID: x, Members: {MemberID: x}}")
	s.ask("an empty group name", "LeaveGroup 5 {Group: '', Members: {MemberID: x}}")
	s.ask("nobody", "LeaveGroup 5 {Group: @g}")
	s.ask("a member", "LeaveGroup 5 {Group: @g, Members: {MemberID: $m1}}")
	s.ask("an empty group", "DescribeGroups 6 {Groups: @g}")
	s.ask("after leaving", "Heartbeat 4 {"+member+"}")
	s.ask("an empty group", "DeleteGroups 2 {Groups: @g}")
}

func rebalanceCases(s *session) {
	s.topic("@a", 1)
	const first, second = "Group: @g, MemberID: $m1, ", "Group: @g, MemberID: $m2, "
	s.must(join("3", "@g", ""))
	s.must("SyncGroup 3 {" + first + "Generation: 1}")
	s.ask("the second asks for an id", join("9", "@g", ""))
	joined := s.begin("the follower", join("9", "@g", "MemberID: $m2"))
	s.await("REBALANCE_IN_PROGRESS", "Heartbeat 4 {"+first+"Generation: 1}")
	s.ask("while members join", "DescribeGroups 5 {Groups: @g}")
	s.ask("while members join", commit("9", "@g", first+"Generation: 1,", "@a", ""))
	s.ask("while members join", "SyncGroup 5 {"+chosen+first+"Generation: 1}")
	s.ask("the leader", join("9", "@g", first))
	joined()
	synced := s.begin("the follower", "SyncGroup 5 {"+chosen+second+"Generation: 2}")
	s.ask("the leader, which gets nothing", "SyncGroup 5 {"+chosen+first+"Generation: 2, GroupAssignment: {MemberID: $m2, MemberAssignment: all}}")
	synced()
	s.ask("the follower again, unchanged", join("9", "@g", second))
	s.ask("two members", "DescribeGroups 5 {Groups: @g}")
	s.ask("the leader", "LeaveGroup 1 {"+first+"}")
	s.ask("after the leader left", "Heartbeat 4 {"+second+"Generation: 2}")
	s.ask("the new leader", join("9", "@g", second))
}

func staticMemberCases(s *session) {
	s.topic("@a", 1)
	const old = "Group: @g, MemberID: $m1, InstanceID: i, Generation: 1, "
	s.ask("a new instance", join("5", "@g", "InstanceID: i"))
	s.must("SyncGroup 3 {" + old + "GroupAssignment: {MemberID: $m1, MemberAssignment: share}}")
	s.ask("the instance restarts", join("8,9", "@g", "InstanceID: i"))
	s.ask("the new member", "SyncGroup 5 {"+chosen+old+"MemberID: $m3}")
	s.ask("the replaced member", "Heartbeat 4 {"+old+"}")
	s.ask("the replaced member", "SyncGroup 5 {"+chosen+old+"}")
	s.ask("the replaced member", commit("9", "@g", old, "@a", ""))
	s.ask("the replaced member", join("9", "@g", "MemberID: $m1, InstanceID: i"))
	s.ask("the replaced member", "LeaveGroup 5 {Group: @g, Members: {MemberID: $m1, InstanceID: i}}")
	s.ask("an instance", "DescribeGroups 3,4 {Groups: @g}")
	s.ask("by instance", "LeaveGroup 3 {Group: @g, Members: [{InstanceID: i}, {InstanceID: other}]}")
}
