package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// rule is what an API requires of its caller: the operation on each type of resource that a
// request names. A handler asks for the resource, and the rule supplies the operation. A type
// without one is denied.
type rule struct {
	topic, group, transaction, cluster auth.Operation

	beforeLogin bool // it is part of logging in
	anyCaller   bool // it needs a login and no ACL
	changes     bool // it is written to the audit log (audit.go)
}

// rules follow Kafka's code.
var rules = map[kmsg.Key]rule{
	kmsg.Produce:                      {topic: auth.Write, transaction: auth.Write},
	kmsg.Fetch:                        {topic: auth.Read},
	kmsg.ListOffsets:                  {topic: auth.Describe},
	kmsg.Metadata:                     {topic: auth.Describe},
	kmsg.OffsetCommit:                 {group: auth.Read, topic: auth.Read},
	kmsg.OffsetFetch:                  {group: auth.Describe, topic: auth.Describe},
	kmsg.FindCoordinator:              {group: auth.Describe, transaction: auth.Describe},
	kmsg.JoinGroup:                    {group: auth.Read},
	kmsg.Heartbeat:                    {group: auth.Read},
	kmsg.LeaveGroup:                   {group: auth.Read},
	kmsg.SyncGroup:                    {group: auth.Read},
	kmsg.DescribeGroups:               {group: auth.Describe},
	kmsg.ListGroups:                   {cluster: auth.Describe, group: auth.Describe}, // either
	kmsg.SASLHandshake:                {beforeLogin: true},
	kmsg.ApiVersions:                  {beforeLogin: true},
	kmsg.CreateTopics:                 {topic: auth.Create, changes: true}, // or on the cluster
	kmsg.DeleteTopics:                 {topic: auth.Delete, changes: true}, // with Describe, or on the cluster
	kmsg.DeleteRecords:                {topic: auth.Delete, changes: true},
	kmsg.InitProducerID:               {transaction: auth.Write, topic: auth.Write, cluster: auth.IdempotentWrite}, // without an id, any topic or the cluster
	kmsg.OffsetForLeaderEpoch:         {topic: auth.Describe},
	kmsg.AddPartitionsToTxn:           {transaction: auth.Write, topic: auth.Write},
	kmsg.AddOffsetsToTxn:              {transaction: auth.Write, group: auth.Read},
	kmsg.EndTxn:                       {transaction: auth.Write},
	kmsg.WriteTxnMarkers:              {cluster: auth.Alter, changes: true}, // or ClusterAction
	kmsg.TxnOffsetCommit:              {transaction: auth.Write, group: auth.Read, topic: auth.Read},
	kmsg.DescribeACLs:                 {cluster: auth.Describe},
	kmsg.CreateACLs:                   {cluster: auth.Alter, changes: true},
	kmsg.DeleteACLs:                   {cluster: auth.Alter, changes: true},
	kmsg.DescribeConfigs:              {topic: auth.DescribeConfigs, group: auth.DescribeConfigs, cluster: auth.DescribeConfigs},
	kmsg.AlterConfigs:                 {topic: auth.AlterConfigs, group: auth.AlterConfigs, cluster: auth.AlterConfigs, changes: true},
	kmsg.AlterReplicaLogDirs:          {cluster: auth.Alter}, // there is one directory, so nothing changes
	kmsg.DescribeLogDirs:              {cluster: auth.Describe},
	kmsg.SASLAuthenticate:             {beforeLogin: true},
	kmsg.CreatePartitions:             {topic: auth.Alter, changes: true},
	kmsg.CreateDelegationToken:        {anyCaller: true},
	kmsg.RenewDelegationToken:         {anyCaller: true},
	kmsg.ExpireDelegationToken:        {anyCaller: true},
	kmsg.DescribeDelegationToken:      {anyCaller: true},
	kmsg.DeleteGroups:                 {group: auth.Delete, changes: true},
	kmsg.ElectLeaders:                 {cluster: auth.Alter, changes: true},
	kmsg.IncrementalAlterConfigs:      {topic: auth.AlterConfigs, group: auth.AlterConfigs, cluster: auth.AlterConfigs, changes: true},
	kmsg.AlterPartitionAssignments:    {cluster: auth.Alter, changes: true},
	kmsg.ListPartitionReassignments:   {cluster: auth.Describe},
	kmsg.OffsetDelete:                 {group: auth.Delete, topic: auth.Read, changes: true},
	kmsg.DescribeClientQuotas:         {cluster: auth.DescribeConfigs},
	kmsg.AlterClientQuotas:            {cluster: auth.AlterConfigs, changes: true},
	kmsg.DescribeUserSCRAMCredentials: {cluster: auth.Describe},
	kmsg.AlterUserSCRAMCredentials:    {cluster: auth.Alter, changes: true},
	kmsg.DescribeQuorum:               {cluster: auth.Describe},
	kmsg.UpdateFeatures:               {cluster: auth.Alter}, // it changes nothing
	kmsg.DescribeCluster:              {anyCaller: true},
	kmsg.DescribeProducers:            {topic: auth.Read},
	kmsg.DescribeTransactions:         {transaction: auth.Describe},
	kmsg.ListTransactions:             {transaction: auth.Describe, cluster: auth.ClusterAction}, // the latter to hold commits
	kmsg.ConsumerGroupHeartbeat:       {group: auth.Read, topic: auth.Describe},
	kmsg.ConsumerGroupDescribe:        {group: auth.Describe, topic: auth.Describe},
	kmsg.ListConfigResources:          {cluster: auth.DescribeConfigs},
	kmsg.DescribeTopicPartitions:      {topic: auth.Describe},
	kmsg.ShareGroupHeartbeat:          {group: auth.Read, topic: auth.Describe},
	kmsg.ShareGroupDescribe:           {group: auth.Describe, topic: auth.Describe},
	kmsg.ShareFetch:                   {group: auth.Read, topic: auth.Read},
	kmsg.ShareAcknowledge:             {group: auth.Read, topic: auth.Read},
	kmsg.DescribeShareGroupOffsets:    {group: auth.Describe, topic: auth.Describe},
	kmsg.AlterShareGroupOffsets:       {group: auth.Read, topic: auth.Read, changes: true},
	kmsg.DeleteShareGroupOffsets:      {group: auth.Delete, topic: auth.Read, changes: true},

	// These only get an error (absent.go).
	kmsg.UnregisterBroker:                      {anyCaller: true},
	kmsg.AddRaftVoter:                          {anyCaller: true},
	kmsg.RemoveRaftVoter:                       {anyCaller: true},
	kmsg.InitializeShareGroupState:             {anyCaller: true},
	kmsg.ReadShareGroupState:                   {anyCaller: true},
	kmsg.WriteShareGroupState:                  {anyCaller: true},
	kmsg.DeleteShareGroupState:                 {anyCaller: true},
	kmsg.ReadShareGroupStateSummary:            {anyCaller: true},
	kmsg.StreamsGroupHeartbeat:                 {anyCaller: true},
	kmsg.StreamsGroupDescribe:                  {anyCaller: true},
	kmsg.StreamsGroupTopologyDescriptionUpdate: {anyCaller: true},
	kmsg.UnregisterController:                  {anyCaller: true},
}

func ruleOf(key int16) rule {
	r := rules[kmsg.Key(key)]
	if !r.beforeLogin && !r.anyCaller && r.topic+r.group+r.transaction+r.cluster == 0 {
		panic("BUG: no access rule is declared for " + kmsg.NameForKey(key))
	}
	return r
}

func (r *rule) operation(t auth.ResourceType) auth.Operation {
	switch t {
	case auth.TopicType:
		return r.topic
	case auth.GroupType:
		return r.group
	case auth.TransactionalIDType:
		return r.transaction
	}
	return r.cluster
}

func deniedCode(t auth.ResourceType) *kerr.Error {
	switch t {
	case auth.TopicType:
		return kerr.TopicAuthorizationFailed
	case auth.GroupType:
		return kerr.GroupAuthorizationFailed
	case auth.TransactionalIDType:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

// authorize decides about a resource that the request names, whether it exists or not.
func (x *exchange) authorize(r auth.Resource) error {
	op := x.api.rule.operation(r.Type)
	if op == 0 {
		return deniedCode(r.Type)
	}
	return x.conn.srv.opts.Gate.Authorize(x.caller, x.api.name, op, r)
}

func (x *exchange) topic(name string) error     { return x.authorize(auth.Topic(name)) }
func (x *exchange) group(name string) error     { return x.authorize(auth.Group(name)) }
func (x *exchange) transaction(id string) error { return x.authorize(auth.TransactionalID(id)) }
func (x *exchange) cluster() error              { return x.authorize(auth.Cluster()) }

// security is cluster for a change of users or ACLs, which report-only mode does not let pass.
func (x *exchange) security() error {
	return x.conn.srv.opts.Gate.Enforce(x.caller, x.api.name, x.api.rule.cluster, auth.Cluster())
}

// topicOrCluster authorizes an operation that the cluster's ACLs can allow for all topics.
func (x *exchange) topicOrCluster(op auth.Operation, name string) error {
	gate := x.conn.srv.opts.Gate
	if gate.Granted(x.caller, op, auth.Cluster()) {
		return nil
	}
	return gate.Authorize(x.caller, x.api.name, op, auth.Topic(name))
}

// sees is for listings, which leave out what is not allowed without recording a denial.
func (x *exchange) sees(op auth.Operation, r auth.Resource) bool {
	return x.conn.srv.opts.Gate.Permits(x.caller, op, r)
}

func (x *exchange) seesTopic(name string) bool { return x.sees(auth.Describe, auth.Topic(name)) }

// operations has a bit for each operation that the caller may do on a resource (KIP-430).
func (x *exchange) operations(r auth.Resource) (bits int32) {
	for _, op := range r.Type.Operations() {
		if x.sees(op, r) {
			bits |= 1 << op
		}
	}
	return bits
}

func (x *exchange) clusterOperations() int32 {
	if !x.sees(auth.Describe, auth.Cluster()) {
		return 0
	}
	return x.operations(auth.Cluster())
}
