package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Types of resources.
const (
	topicResource   = 2
	brokerResource  = 4
	loggerResource  = 8
	metricsResource = 16
	groupResource   = 32
)

func describeConfigs(versions string, kind int, name, names, request string) string {
	return fmt.Sprintf("DescribeConfigs %s {Resources: {ResourceType: %d, ResourceName: %s, ConfigNames: %s}, %s}", versions, kind, name, names, request)
}

func alterConfigs(versions string, kind int, name, changes string) string {
	return fmt.Sprintf("IncrementalAlterConfigs %s {Resources: {ResourceType: %d, ResourceName: %s, Configs: %s}}", versions, kind, name, changes)
}

// trySetting is a case that sets a value and, if that succeeds, describes it.
func (s *session) trySetting(kind int, name, setting string) {
	key, _, _ := strings.Cut(setting, "=")
	req := s.requests(alterConfigs("1", kind, name, configs(setting)))[0]
	_, text := s.call(req, "ResourceType ResourceName")
	if !errorName.MatchString(text) {
		_, text = s.call(s.requests(describeConfigs("4", kind, name, key, ""))[0], "ResourceType ResourceName Name Source ConfigType")
		s.must(alterConfigs("1", kind, name, "{Op: 1, Name: "+key+"}"))
	}
	s.record(req, fmt.Sprintf("%q", setting), text)
}

func configValueCases(s *session) {
	s.topic("@a", 1)
	for _, c := range s.must(describeConfigs("4", topicResource, "@a", "null", "")).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		s.ask("the default of "+c.Name, describeConfigs("4", topicResource, "@a", c.Name, "IncludeSynonyms: true"), "ResourceType ResourceName")
	}
	for _, setting := range []string{
		"retention.ms= 5000000 ", "retention.ms=+05000000", "retention.ms=-1", "retention.ms=-2", "retention.ms=1e3", "retention.ms=", "retention.ms=9223372036854775808",
		"retention.bytes=-5", "preallocate=TRUE", "preallocate=yes", "min.cleanable.dirty.ratio=.50", "min.cleanable.dirty.ratio=1", "min.cleanable.dirty.ratio=1e-4",
		"min.cleanable.dirty.ratio=1.1", "cleanup.policy=compact , delete", "cleanup.policy=delete,delete", "cleanup.policy=", "cleanup.policy=Compact",
		"cleanup.policy=compact,", "compression.type=GZIP", "compression.type=none", "compression.type= lz4", "compression.gzip.level=0", "compression.gzip.level=9",
		"compression.lz4.level=18", "compression.zstd.level=-5", "compression.zstd.level=23", "message.timestamp.type=logappendtime",
		"segment.bytes=1048576", "segment.bytes=1000", "segment.bytes=2147483648", "segment.ms=0", "segment.index.bytes=3", "max.message.bytes=-1",
		"min.insync.replicas=0", "min.insync.replicas=5", "delete.retention.ms=-1", "max.compaction.lag.ms=0", "flush.messages=0", "flush.ms=0",
		"unclean.leader.election.enable=true", "unclean.leader.election.enable=False", "remote.storage.enable=true", "local.retention.ms=-3",
		"leader.replication.throttled.replicas=0:1, 1:1", "leader.replication.throttled.replicas=*", "leader.replication.throttled.replicas=x",
		"message.format.version=3.0", "message.timestamp.difference.max.ms=5", "message.timestamp.after.max.ms=-1", "no.such.setting=1",
	} {
		s.trySetting(topicResource, "@a", setting)
	}
}

func configCases(s *session) {
	s.topic("@a", 1, "retention.ms=5000000")
	describe := func(what, names string) { s.ask(what, describeConfigs("4", topicResource, "@a", names, "")) }
	s.ask("a setting and a default", describeConfigs("0-4", topicResource, "@a", "[retention.ms, cleanup.policy]", "IncludeSynonyms: true"))
	describe("an unknown name", "what")
	s.ask("an unknown topic", describeConfigs("1,4", topicResource, "@none", "null", ""))
	s.ask("an invalid topic name", describeConfigs("4", topicResource, "'a b'", "null", ""))
	s.ask("an empty topic name", describeConfigs("4", topicResource, "''", "null", ""))
	s.ask("an unknown type", describeConfigs("4", 3, "@a", "null", ""))
	s.ask("an internal topic", describeConfigs("4", topicResource, "__consumer_offsets", "[cleanup.policy, compression.type]", ""), "Source")

	for _, c := range [][2]string{
		{"append to the default", "{Op: 2, Name: cleanup.policy, Value: compact}"}, {"append again", "{Op: 2, Name: cleanup.policy, Value: compact}"},
		{"subtract", "{Op: 3, Name: cleanup.policy, Value: delete}"}, {"subtract the last", "{Op: 3, Name: cleanup.policy, Value: compact}"},
		{"delete", "{Op: 1, Name: cleanup.policy}"},
	} {
		s.ask(c[0], alterConfigs("1", topicResource, "@a", c[1]))
		describe("after "+c[0], "cleanup.policy")
	}
	for _, c := range [][2]string{
		{"no changes", "[]"}, {"append to a number", "{Op: 2, Name: retention.ms, Value: '1'}"}, {"append an invalid item", "{Op: 2, Name: cleanup.policy, Value: x}"},
		{"set null", "{Name: retention.ms}"}, {"an unknown operation", "{Op: 9, Name: retention.ms, Value: '1'}"}, {"delete an unknown name", "{Op: 1, Name: what}"},
		{"a name twice", configs("segment.ms=100000", "segment.ms=200000")}, {"lags in conflict", configs("min.compaction.lag.ms=10", "max.compaction.lag.ms=5")},
	} {
		s.ask(c[0], alterConfigs("1", topicResource, "@a", c[1]))
	}
	s.ask("a setting", alterConfigs("0,1", topicResource, "@a", configs("segment.ms=100000")))
	s.ask("an unknown topic", alterConfigs("1", topicResource, "@none", configs("segment.ms=100000")))
	s.ask("an invalid topic name", alterConfigs("1", topicResource, "'a b'", configs("segment.ms=100000")))
	s.ask("an unknown type", alterConfigs("1", 3, "@a", "[]"))
	s.ask("a topic twice", "IncrementalAlterConfigs 1 {Resources: [{ResourceType: 2, ResourceName: @a}, {ResourceType: 2, ResourceName: @a}]}")
	s.ask("validation", "IncrementalAlterConfigs 1 {ValidateOnly: true, Resources: {ResourceType: 2, ResourceName: @a, Configs: "+configs("segment.ms=7")+"}}")
	describe("after validation", "segment.ms")

	replace := func(what, versions, topic, settings string) {
		s.ask(what, fmt.Sprintf("AlterConfigs %s {Resources: {ResourceType: 2, ResourceName: %s, Configs: %s}}", versions, topic, settings))
	}
	replace("a setting", "0-2", "@a", configs("flush.ms=5"))
	describe("after AlterConfigs", "[flush.ms, segment.ms, retention.ms]")
	replace("an invalid value", "2", "@a", configs("flush.ms=x"))
	replace("an unknown name", "2", "@a", configs("what=1"))
	replace("a name twice", "2", "@a", configs("flush.ms=1", "flush.ms=2"))
	replace("null", "2", "@a", "{Name: flush.ms}")
	replace("an unknown topic", "2", "@none", "[]")
}

// brokerConfigCases change only what no other scenario depends on.
func brokerConfigCases(s *session) {
	describe := func(what, broker, names string) {
		s.ask(what, describeConfigs("4", brokerResource, broker, names, "IncludeSynonyms: true"))
	}
	const name = "log.cleaner.backoff.ms"
	describe("a default", "'1'", name)
	s.ask("for all brokers", alterConfigs("1", brokerResource, "''", configs(name+"=020000")))
	describe("what all brokers have", "''", name)
	s.ask("for one broker", alterConfigs("1", brokerResource, "'1'", configs(name+"=030000")))
	describe("both", "'1'", name)
	describe("a fact", "'1'", "node.id")
	describe("another broker", "'2'", name)
	describe("a name that is no number", "x", name)
	s.ask("what clients read", describeConfigs("4", brokerResource, "'1'",
		"[message.max.bytes, num.partitions, log.retention.hours, log.retention.ms, transaction.max.timeout.ms, group.min.session.timeout.ms, offsets.retention.minutes]", ""), "ReadOnly")
	describe("limits", "'1'", "[socket.request.max.bytes, fetch.max.bytes, connections.max.idle.ms, max.incremental.fetch.session.cache.slots, max.request.partition.size.limit]")
	s.ask("a limit", alterConfigs("1", brokerResource, "'1'", configs("socket.request.max.bytes=5000000")))
	s.ask("deleting a limit", alterConfigs("1", brokerResource, "'1'", "{Name: socket.request.max.bytes, Op: 1}"))
	s.ask("another broker", alterConfigs("1", brokerResource, "'2'", configs(name+"=1")))
	s.ask("a name that is no number", alterConfigs("1", brokerResource, "x", configs(name+"=1")))
	s.ask("a fact", alterConfigs("1", brokerResource, "'1'", configs("node.id=5")))
	s.ask("an invalid value", alterConfigs("1", brokerResource, "'1'", configs(name+"=x")))
	s.ask("an unknown name", alterConfigs("1", brokerResource, "'1'", configs("what=1")))
	s.ask("brokers", "ListConfigResources 1 {ResourceTypes: 4}")
	s.ask("an unknown type", "ListConfigResources 1 {ResourceTypes: 3}")
	s.ask("metrics subscriptions", "ListConfigResources 0 {}")
}
