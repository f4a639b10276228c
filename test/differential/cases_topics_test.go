package differential

import (
	"fmt"
	"strings"
)

func metadataCases(s *session) {
	s.topic("@a", 1)
	s.ask("a topic", "Metadata 0-13 {Topics: {Topic: @a}}")
	s.ask("no topics", "Metadata 1,13 {Topics: []}")
	s.ask("an unknown topic", "Metadata 0,4,13 {Topics: {Topic: @none}, AllowAutoTopicCreation: true}")
	s.ask("invalid names", "Metadata 1,12 {Topics: [{Topic: 'a b'}, {Topic: ''}, {Topic: '..'}]}")
	s.ask("a topic twice", "Metadata 12 {Topics: [{Topic: @a}, {Topic: @a}]}")
	s.ask("an internal topic", "Metadata 1 {Topics: [{Topic: __consumer_offsets}, {Topic: __transaction_state}]}", "Partitions")
	s.ask("by id", "Metadata 12,13 {Topics: {TopicID: @a}}")
	s.ask("by id with an empty name, as Java asks", "Metadata 12,13 {Topics: {TopicID: @a, Topic: ''}}")
	s.ask("by id with another name", "Metadata 12 {Topics: {TopicID: @a, Topic: @none}}")
	s.ask("an unknown id", "Metadata 12 {Topics: {TopicID: @none}}")
	s.ask("an unknown id with an empty name", "Metadata 12 {Topics: {TopicID: @none, Topic: ''}}")
	s.ask("one by id and one by name", "Metadata 12 {Topics: [{TopicID: @a}, {Topic: @none}]}")
	s.ask("authorized operations", "Metadata 8,10,13 {Topics: [{Topic: @a}, {Topic: @none}], IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true}", "Partitions")

	s.topic("@b", 3)
	describe := func(what, fields string) {
		s.ask(what, "DescribeTopicPartitions 0 {"+fields+"}", "Replicas ISR LeaderID LeaderEpoch")
	}
	s.ask("a topic", "DescribeTopicPartitions 0 {Topics: {Topic: @a}}")
	describe("unknown and invalid names", "Topics: [{Topic: @none}, {Topic: 'a b'}]")
	describe("a limit inside a topic", "Topics: [{Topic: @b}, {Topic: @a}], ResponsePartitionLimit: 2")
	describe("a limit between topics", "Topics: [{Topic: @b}, {Topic: @a}], ResponsePartitionLimit: 1")
	describe("a limit of 0", "Topics: {Topic: @b}, ResponsePartitionLimit: 0")
	describe("a cursor", "Topics: [{Topic: @a}, {Topic: @b}], Cursor: {Topic: @b, Partition: 1}")
	describe("a cursor after the end", "Topics: {Topic: @b}, Cursor: {Topic: @b, Partition: 9}")
	describe("a cursor in another topic", "Topics: {Topic: @a}, Cursor: {Topic: @b}")
	describe("a negative cursor", "Topics: {Topic: @b}, Cursor: {Topic: @b, Partition: -1}")
}

func createTopicsCases(s *session) {
	create := func(what, versions, topics, request string) {
		s.ask(what, fmt.Sprintf("CreateTopics %s {TimeoutMillis: 60000, Topics: %s, %s}", versions, topics, request), "Configs")
	}
	const one = "NumPartitions: 1, ReplicationFactor: 1"
	const assigned = "Topic: @x, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: "
	create("a topic", "0-7", "{Topic: @a$v, "+one+"}", "")
	create("the defaults", "4,7", "{Topic: @d$v, NumPartitions: -1, ReplicationFactor: -1}", "")
	create("an existing topic", "2,7", "{Topic: @a7, "+one+"}", "")
	s.ask("validation", "CreateTopics 7 {ValidateOnly: true, TimeoutMillis: 60000, Topics: {Topic: @checked, "+one+"}}", "Configs TopicID")
	s.ask("a topic that was only validated", "Metadata 12 {Topics: {Topic: @checked}}")
	create("validation of an existing topic", "7", "{Topic: @a7, "+one+"}", "ValidateOnly: true")
	s.topic("@dot.ted", 1)
	for _, c := range [][2]string{
		{"no topics", "[]"}, {"a topic twice", "[{Topic: @x, " + one + "}, {Topic: @x, " + one + "}]"},
		{"an empty name", "{Topic: '', " + one + "}"}, {"a dot", "{Topic: '.', " + one + "}"}, {"a space", "{Topic: 'a b', " + one + "}"},
		{"a name that collides in metrics", "{Topic: @dot_ted, " + one + "}"},
		{"an internal topic", "{Topic: __consumer_offsets, " + one + "}"}, {"the metadata topic", "{Topic: __cluster_metadata, " + one + "}"},
		{"no partitions", "{Topic: @x, ReplicationFactor: 1}"}, {"-2 partitions", "{Topic: @x, NumPartitions: -2, ReplicationFactor: 1}"},
		{"a million partitions", "{Topic: @x, NumPartitions: 1000000, ReplicationFactor: 1}"},
		{"no replicas", "{Topic: @x, NumPartitions: 1}"}, {"more replicas than nodes", "{Topic: @x, NumPartitions: 1, ReplicationFactor: 3}"},
		{"no partitions and no replicas", "{Topic: @x}"}, {"an existing topic without partitions", "{Topic: @a7, ReplicationFactor: 1}"},
		{"an unknown setting", "{Topic: @x, " + one + ", Configs: {Name: what, Value: '1'}}"},
		{"an invalid setting", "{Topic: @x, " + one + ", Configs: {Name: retention.ms, Value: x}}"},
		{"a null setting", "{Topic: @x, " + one + ", Configs: {Name: retention.ms}}"},
		{"an existing topic with an invalid setting", "{Topic: @a7, " + one + ", Configs: {Name: retention.ms, Value: x}}"},
		{"an assignment and counts", "{Topic: @x, " + one + ", ReplicaAssignment: {Replicas: 1}}"},
		{"an assignment with a gap", "{" + assigned + "{Partition: 1, Replicas: 1}}"},
		{"an assignment to an unknown node", "{" + assigned + "{Replicas: 9}}"}, {"an assignment to a node twice", "{" + assigned + "{Replicas: [1, 1]}}"},
		{"an assignment to nobody", "{" + assigned + "{Replicas: []}}"}, {"an assignment", "{" + assigned + "[{Replicas: 1}, {Partition: 1, Replicas: 1}]}"},
	} {
		create(c[0], "7", c[1], "")
	}
	s.ask("a long name", "CreateTopics 7 {TimeoutMillis: 60000, Topics: {Topic: "+strings.Repeat("x", 250)+", "+one+"}}", "Topic")
}

func createPartitionsCases(s *session) {
	s.topic("@a", 1)
	grow := func(what, versions, topics, request string) {
		s.ask(what, fmt.Sprintf("CreatePartitions %s {TimeoutMillis: 60000, Topics: %s, %s}", versions, topics, request))
	}
	grow("one more", "0-3", "{Topic: @a, Count: $v+2}", "")
	grow("validation", "3", "{Topic: @a, Count: 9}", "ValidateOnly: true")
	for _, c := range [][2]string{
		{"as many", "{Topic: @a, Count: 5}"}, {"fewer", "{Topic: @a, Count: 1}"}, {"-1", "{Topic: @a, Count: -1}"}, {"a million", "{Topic: @a, Count: 1000000}"},
		{"an unknown topic", "{Topic: @none, Count: 2}"}, {"a topic twice", "[{Topic: @a, Count: 6}, {Topic: @a, Count: 7}]"},
		{"too few assignments", "{Topic: @a, Count: 7, Assignment: {Replicas: 1}}"}, {"an unknown node", "{Topic: @a, Count: 6, Assignment: {Replicas: 9}}"},
		{"a node twice", "{Topic: @a, Count: 6, Assignment: {Replicas: [1, 1]}}"}, {"an assignment", "{Topic: @a, Count: 6, Assignment: {Replicas: 1}}"},
	} {
		grow(c[0], "3", c[1], "")
	}
	grow("an internal topic", "3", "{Topic: __consumer_offsets, Count: 9}", "ValidateOnly: true")
	s.ask("the grown topic", "Metadata 1 {Topics: {Topic: @a}}", "Leader Replicas ISR")
}

func deleteTopicsCases(s *session) {
	for _, name := range []string{"@a0", "@a1", "@a5", "@name", "@id", "@twice", "@both", "@again"} {
		s.topic(name, 1)
	}
	remove := func(what, versions, fields string) {
		s.ask(what, fmt.Sprintf("DeleteTopics %s {TimeoutMillis: 60000, %s}", versions, fields))
	}
	remove("a topic", "0,1,5", "TopicNames: @a$v")
	remove("an unknown topic", "1,5", "TopicNames: @none")
	remove("an invalid name", "5", "TopicNames: 'a b'")
	remove("a topic twice", "5", "TopicNames: [@twice, @twice]")
	remove("by name", "6", "Topics: {Topic: @name}")
	remove("by id", "6", "Topics: {TopicID: @id}")
	remove("an unknown id", "6", "Topics: {TopicID: @none}")
	remove("a name and an id", "6", "Topics: {Topic: @both, TopicID: @both}")
	remove("neither a name nor an id", "6", "Topics: {}")
	remove("once by name and once by id", "6", "Topics: [{Topic: @both}, {TopicID: @both}]")
	s.ask("what is left", "Metadata 1 {Topics: [{Topic: @name}, {Topic: @id}, {Topic: @twice}, {Topic: @both}]}", "Partitions")
	s.ask("a deleted topic", produce("12,13", "@id", "{}"))
	s.ask("a deleted topic", fetch("12,13", "@id", "", ""))

	s.must(produce("9", "@again", "{}"))
	s.must(commit("8", "@g", "", "@again", "Offset: 1"))
	s.must("DeleteTopics 5 {TimeoutMillis: 60000, TopicNames: @again}")
	s.topic("@again", 1)
	s.ask("a topic that was created again", fetch("13", "@again", "", ""))
	s.await("Offset=-1", fetchOffsets("7", "@g", "@again", ""))
}
