//go:build system

package system

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// commonTopic has commonPartitions, and both owners use it.
const commonTopic, commonPartitions = "common", 16

// Each budget is small enough to fill soon, and so large that all rounds of the tenant stay within a 64th of it.
func TestNeighboursStored(t *testing.T) {
	runNeighbours(t,
		neighbourScenario{
			name: "one-shot-groups", direct: "groups", gateway: "groups", nodeFlags: []string{"--max-group-memory", "4MiB"},
			fresh: true, full: wasRefused, flood: repeating(func(c *kafkaWire) error { return commitOnce(c, longName()) }),
		},
		neighbourScenario{
			name: "one-shot-producers", direct: "producers", gateway: "producers", nodeFlags: []string{"--max-producer-memory", "2MiB"},
			fresh: true, full: wasRefused, prepare: createCommonTopic,
			// Producers count once they are stored. Those on their way must be fewer than the reserve holds.
			flood: repeating(func(c *kafkaWire) error { return produceOnce(c, 4) }),
			also:  tenantAlso("a new producer", func(c *kafkaWire) error { return produceOnce(c, 1) }),
		},
		neighbourScenario{
			name: "one-shot-transactional-ids", direct: "transactions", gateway: "transactions",
			nodeFlags: []string{"--max-transaction-memory", "2MiB"}, fresh: true, full: wasRefused,
			flood: repeating(func(c *kafkaWire) error { return transactOnce(c, longName()) }),
			also:  tenantAlso("a new transactional id", func(c *kafkaWire) error { return transactOnce(c, rand.Text()) }),
		},
		neighbourScenario{
			name: "one-shot-share-groups", direct: "shares", gateway: "shares", nodeFlags: []string{"--max-share-memory", "4MiB"},
			fresh: true, full: wasRefused, prepare: createCommonTopic,
			// A partition takes only 100 groups.
			flood: repeating(func(c *kafkaWire) error {
				return startShareGroup(c, strings.Repeat(longName(), 4), commonTopic, commonPartitions)
			}),
			also: tenantAlso("a new share group", func(c *kafkaWire) error { return startShareGroup(c, longName()[:300], tenantTopic, 1) }),
		},
		neighbourScenario{
			name: "one-shot-settings", direct: "metadata", gateway: "metadata", nodeFlags: []string{"--max-metadata-memory", "8MiB"},
			fresh: true, full: wasRefused, flood: repeating(func(c *kafkaWire) error { return configureGroup(c, longName()) }),
			also: append(tenantAlso("a new topic", func(c *kafkaWire) error { return createPartitions(c, rand.Text(), 1) }),
				tenantAlso("settings of a new group", configureNewGroup)...),
		},
		neighbourScenario{
			name: "many-configured-groups", direct: "configured-groups", gateway: "configured-groups",
			fresh: true, full: wasRefused, prepare: configureManyGroups, flood: repeating(configureNewGroup),
			also: tenantAlso("settings of a new group", configureNewGroup),
		},
	)
}

func TestNeighboursSessions(t *testing.T) {
	const few, many = 1, 5000 // partitions
	fetchSessions := func(partitions int32) func(*kafkaWire) error {
		return func(c *kafkaWire) error { return openFetchSession(c, partitions) }
	}
	shareSessions := func(partitions int32) func(*kafkaWire) error {
		return func(c *kafkaWire) error { return openShareSession(c, partitions) }
	}
	runNeighbours(t,
		neighbourScenario{
			name: "many-fetch-sessions", direct: "fetch-sessions", fresh: true, full: wasRefused,
			flood: hoarding(fetchSessions(few)), also: tenantAlso("a fetch session", fetchSessions(few)),
		},
		neighbourScenario{
			name: "large-fetch-sessions", direct: "fetch-session-memory", fresh: true, full: wasRefused,
			// The tenant keeps a session of each round, and has to stay the smaller owner.
			flood: hoarding(fetchSessions(many)), also: tenantAlso("a fetch session", fetchSessions(many/5)),
		},
		neighbourScenario{
			name: "many-share-sessions", direct: "share-sessions", gateway: "share-sessions", full: wasRefused,
			flood: hoarding(shareSessions(few)), also: tenantAlso("a share session", shareSessions(few)),
		},
		neighbourScenario{
			name: "large-share-sessions", direct: "share-session-memory", gateway: "gateway-session-memory", full: wasRefused,
			flood: hoarding(shareSessions(many)), also: tenantAlso("a share session", shareSessions(many)),
		},
	)
}

// repeating is the flood that creates something until it is refused, and then tries again.
func repeating(create func(*kafkaWire) error) func(*neighbour) {
	return func(n *neighbour) {
		n.kafkaCrowd(8, false, func(_ context.Context, c *kafkaWire) {
			for create(c) == nil {
			}
		})
	}
}

// hoarding is the flood that opens sessions until it is refused, and keeps its connections.
func hoarding(open func(*kafkaWire) error) func(*neighbour) {
	return func(n *neighbour) {
		n.kafkaCrowd(32, false, func(_ context.Context, c *kafkaWire) {
			for open(c) == nil {
			}
			awaitClose(c)
		})
	}
}

// wasRefused returns nil once the resource has refused something, or taken it from a holder. It waits for
// that itself, because these floods need thousands of requests.
func wasRefused(n *neighbour) error {
	return testwait.Within(time.Minute).Poll(n.t.Context(), func() error {
		now := n.stage.pool(n.resource)
		if now.err == nil && now.shortages <= n.before.shortages {
			return errors.New("nothing was refused")
		}
		return cmp.Or(n.before.err, now.err)
	})
}

func tenantAlso(name string, do func(*kafkaWire) error) []tenantOperation {
	return []tenantOperation{{name, onKafka("admin", func(_ *tenant, c *kafkaWire) error { return do(c) })}}
}

// longName is new, and fills a budget sooner.
func longName() string { return rand.Text() + strings.Repeat("x", 970) }

func createPartitions(c *kafkaWire, name string, partitions int32) error {
	topics := []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
	resp, err := askKafka[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000, Topics: topics})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func createCommonTopic(s *neighbourStage) {
	c := s.operator(s.t.Context())
	defer c.Close()
	if err := createPartitions(c, commonTopic, commonPartitions); err != nil {
		s.t.Fatal(err)
	}
	testwait.For(s.t, "the leaders of "+commonTopic, func() error { return produceOnce(c, commonPartitions) })
}

func commitOnce(c *kafkaWire, group string) error {
	resp, err := askKafka[*kmsg.OffsetCommitResponse](c, commitOf(group, tenantTopic, 0))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// produceOnce writes a record to the first partitions of commonTopic, with a new producer id.
func produceOnce(c *kafkaWire, partitions int32) error {
	id, err := askKafka[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 1})
	if err != nil || id.ErrorCode != 0 {
		return cmp.Or(err, kerr.ErrorForCode(id.ErrorCode))
	}
	req := produceOf(commonTopic, batchProducer{id: id.ProducerID, epoch: id.ProducerEpoch}, 1)
	topic := &req.Topics[0]
	for index := int32(1); index < partitions; index++ {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: index, Records: topic.Partitions[0].Records})
	}
	resp, err := askKafka[*kmsg.ProduceResponse](c, req)
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

// transactOnce commits an empty transaction. The cluster has one node, which is the coordinator.
func transactOnce(c *kafkaWire, id string) error {
	if _, err := askKafka[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: id, CoordinatorType: 1}); err != nil {
		return err
	}
	p, err := askKafka[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: &id, TransactionTimeoutMillis: 60_000})
	if err != nil || p.ErrorCode != 0 {
		return cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	added, err := askKafka[*kmsg.AddOffsetsToTxnResponse](c, &kmsg.AddOffsetsToTxnRequest{
		Version: 1, TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: "any",
	})
	if err != nil || added.ErrorCode != 0 {
		return cmp.Or(err, kerr.ErrorForCode(added.ErrorCode))
	}
	ended, err := askKafka[*kmsg.EndTxnResponse](c, &kmsg.EndTxnRequest{Version: 1, TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: true})
	return cmp.Or(err, kerr.ErrorForCode(ended.ErrorCode))
}

// startShareGroup gives a new share group its state in the first partitions of a topic.
func startShareGroup(c *kafkaWire, group, topicName string, partitions int32) error {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topicName}
	for index := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: index})
	}
	resp, err := askKafka[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}})
	if err != nil || resp.ErrorCode != 0 {
		return cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
	}
	for _, p := range resp.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

func configureNewGroup(c *kafkaWire) error { return configureGroup(c, rand.Text()) }

func configureGroup(c *kafkaWire, name string) error {
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}
	resp, err := askKafka[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// configureManyGroups saves the neighbour all but its last changes.
func configureManyGroups(s *neighbourStage) {
	const groups, atOnce = 10_000, 100
	etcd := etcdClient(s.t, s.cluster)
	for range groups / atOnce {
		var puts []clientv3.Op
		for range atOnce {
			puts = append(puts, clientv3.OpPut(keyBase+"config/groups/"+rand.Text(), `{"config":{"share.auto.offset.reset":"earliest"}}`))
		}
		if _, err := etcd.Txn(s.t.Context()).Then(puts...).Commit(); err != nil {
			s.t.Fatal(err)
		}
	}
	testwait.True(s.t, "the node to know the groups", func() bool { return s.pool("configured-groups").used == groups })
}

// openFetchSession opens a session of partitions that need not exist.
func openFetchSession(c *kafkaWire, partitions int32) error {
	req := fetchOf("absent", 0)
	req.SessionEpoch = 0
	req.MaxWaitMillis = 0
	topic := &req.Topics[0]
	for index := int32(1); index < partitions; index++ {
		next := topic.Partitions[0]
		next.Partition = index
		topic.Partitions = append(topic.Partitions, next)
	}
	resp, err := askKafka[*kmsg.FetchResponse](c, req)
	if err == nil && resp.SessionID == 0 {
		return errors.New("no room for a session")
	}
	return err
}

// openShareSession is openFetchSession for a new member of a share group.
func openShareSession(c *kafkaWire, partitions int32) error {
	topic := kmsg.ShareFetchRequestTopic{TopicID: [16]byte{1}}
	for index := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: index})
	}
	req := &kmsg.ShareFetchRequest{Version: 1, GroupID: &c.clientID, MemberID: new(rand.Text()), Topics: []kmsg.ShareFetchRequestTopic{topic}}
	resp, err := askKafka[*kmsg.ShareFetchResponse](c, req)
	return cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
}
