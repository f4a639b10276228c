package testcluster

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requests that several tests of a secured cluster make. Those about a topic mean its partition 0.

func produceTo(topic, value string) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: Batch(nil, value)}},
	}}}
}

func fetchFrom(topic string, offset int64) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func offsetOf(topic string, at int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: at, MaxNumOffsets: 1}},
	}}}
}

func metadataOf(topic string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}

func commitOf(group, topic string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1, Timestamp: -1}},
	}}}
}

func creationOf(topic string, partitions int32) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
}

// createTopic creates a topic with one partition, on node 1, and returns its id when all nodes know it.
func (s *secured) createTopic(t *testing.T, name string) [16]byte {
	t.Helper()
	req := creationOf(name, -1)
	req.Topics[0].ReplicationFactor, req.Topics[0].ReplicaAssignment = -1, []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}
	created := s.administer(t, req).(*kmsg.CreateTopicsResponse)
	s.awaitNodes(t, metadataOf(name), func(resp kmsg.Response) bool { return errorsIn(resp) == nil })
	return created.Topics[0].TopicID
}

func (s *secured) append(t *testing.T, topic, value string) {
	t.Helper()
	s.administer(t, produceTo(topic, value))
}

func (s *secured) endOf(t *testing.T, topic string) int64 {
	t.Helper()
	return s.administer(t, offsetOf(topic, -1)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

func (s *secured) commit(t *testing.T, group, topic string) {
	t.Helper()
	s.administer(t, &kmsg.FindCoordinatorRequest{CoordinatorKey: group}) // it creates the groups' topic
	s.administer(t, commitOf(group, topic, 0))
}

// permit is an operation on the resources of a type whose names begin with a prefix.
type permit struct {
	kind   kmsg.ACLResourceType
	prefix string
	op     kmsg.ACLOperation
}

// Kafka's operations.
const (
	opAll             = kmsg.ACLOperationAll
	opRead            = kmsg.ACLOperationRead
	opWrite           = kmsg.ACLOperationWrite
	opCreate          = kmsg.ACLOperationCreate
	opDelete          = kmsg.ACLOperationDelete
	opAlter           = kmsg.ACLOperationAlter
	opDescribe        = kmsg.ACLOperationDescribe
	opDescribeConfigs = kmsg.ACLOperationDescribeConfigs
	opAlterConfigs    = kmsg.ACLOperationAlterConfigs
	opIdempotentWrite = kmsg.ACLOperationIdempotentWrite
)

const transactionID = "transfers"

func onTopic(op kmsg.ACLOperation) permit { return permit{kmsg.ACLResourceTypeTopic, ordersTopic, op} }
func onGroup(op kmsg.ACLOperation) permit { return permit{kmsg.ACLResourceTypeGroup, readersGroup, op} }
func onCluster(op kmsg.ACLOperation) permit {
	return permit{kmsg.ACLResourceTypeCluster, "kafka-cluster", op}
}
func onTransaction(op kmsg.ACLOperation) permit {
	return permit{kmsg.ACLResourceTypeTransactionalId, transactionID, op}
}

func (p permit) String() string { return p.op.String() + " " + p.kind.String() }

func (p permit) allow(user string) kmsg.CreateACLsRequestCreation {
	acl := kmsg.CreateACLsRequestCreation{
		ResourceType: p.kind, ResourceName: p.prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
		Principal: "User:" + user, Host: "*", Operation: p.op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	if p.kind == kmsg.ACLResourceTypeCluster || p.prefix == "*" {
		acl.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	}
	return acl
}

func (p permit) deny(user string) kmsg.CreateACLsRequestCreation {
	acl := p.allow(user)
	acl.PermissionType = kmsg.ACLPermissionTypeDeny
	return acl
}

func describeEveryACL() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

func deleteACLsOf(user string) *kmsg.DeleteACLsRequest {
	return &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal: new("User:" + user), Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}
}

func createACLsOf(acls ...kmsg.CreateACLsRequestCreation) *kmsg.CreateACLsRequest {
	return &kmsg.CreateACLsRequest{Version: 3, Creations: acls}
}

// createACLs returns when all nodes enforce them.
func (s *secured) createACLs(t *testing.T, acls ...kmsg.CreateACLsRequestCreation) {
	t.Helper()
	s.administer(t, createACLsOf(acls...)) // they may all exist already
	s.awaitNodes(t, describeEveryACL(), func(resp kmsg.Response) bool {
		listed := make(map[[7]any]bool)
		for _, r := range resp.(*kmsg.DescribeACLsResponse).Resources {
			for _, a := range r.ACLs {
				listed[[7]any{r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType}] = true
			}
		}
		return !slices.ContainsFunc(acls, func(a kmsg.CreateACLsRequestCreation) bool {
			return !listed[[7]any{a.ResourceType, a.ResourceName, a.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType}]
		})
	})
}

// userWith returns a new principal that is allowed exactly some operations.
func (s *secured) userWith(t *testing.T, permits ...permit) string {
	t.Helper()
	user := s.unique("user")
	var acls []kmsg.CreateACLsRequestCreation
	for _, p := range permits {
		acls = append(acls, p.allow(user))
	}
	s.createACLs(t, acls...)
	return user
}

func (s *secured) revoke(t *testing.T, user string) {
	t.Helper()
	s.change(t, deleteACLsOf(user), describeEveryACL())
}

const userPassword = "correct horse battery staple"

// setCredential gives a user userPassword, for SCRAM-SHA-256 (1) or SCRAM-SHA-512 (2).
func setCredential(t *testing.T, user string, mechanism int8) *kmsg.AlterUserSCRAMCredentialsRequest {
	h, salt := []func() hash.Hash{1: sha256.New, 2: sha512.New}[mechanism], []byte("salt of "+user)
	salted, err := pbkdf2.Key(h, userPassword, salt, 4096, h().Size())
	mustSucceed(t, err)
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: user, Mechanism: mechanism, Iterations: 4096, Salt: salt, SaltedPassword: salted,
	}}}
}

func (s *secured) setPassword(t *testing.T, user string, mechanisms ...int8) {
	t.Helper()
	for _, mechanism := range mechanisms {
		s.change(t, setCredential(t, user, mechanism), new(kmsg.DescribeUserSCRAMCredentialsRequest))
	}
}

func quotaOf(user, name string, value float64) *kmsg.AlterClientQuotasRequest {
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: name, Value: value}},
	}}}
}

// namesOf returns the sorted names of a listing.
func namesOf[T any](items []T, name func(T) string) (names []string) {
	for _, item := range items {
		names = append(names, name(item))
	}
	slices.Sort(names)
	return names
}
