package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The fields, in the order of their APIs' keys. A response has a field only if its request has asked for it with the
// one whose name begins with Want, unless a comment says otherwise. The value of a field with plain bytes belongs to a
// package above this one, which encodes it.

// ListOffsets reaches each partition's leader, passes through gateways, and needs only Describe on the topic.
var (
	WantTiers = flag[kmsg.ListOffsetsRequestTopicPartition](10000)
	// Tiers is in the response for a tiered partition.
	Tiers = field[kmsg.ListOffsetsResponseTopicPartition](10000, asBigEndian[PartitionTiers]())
	// ReadOnly responds to WantTiers for a mirrored or sealed partition, and says why it refuses writes. Earlier
	// releases leave it empty.
	ReadOnly = field[kmsg.ListOffsetsResponseTopicPartition](10001, asBytes[string]())

	WantOrigin = flag[kmsg.ListOffsetsRequestTopicPartition](10002)
	// Origin is what a partition has copied before its promotion: a partition.Origin as JSON, or empty while the
	// partition is mirrored.
	Origin = field[kmsg.ListOffsetsResponseTopicPartition](10002, asBytes[[]byte]())
)

// Metadata
var (
	WantContact = flag[kmsg.MetadataRequest](10000)
	// Contact is the node's health.Contact with its peers.
	Contact = field[kmsg.MetadataResponse](10000, asBigEndian[uint8]())

	WantHiddenTopics = flag[kmsg.MetadataRequest](10015)
	// HiddenTopics says that ACLs have hidden a topic that is not internal from a listing of all topics.
	HiddenTopics = flag[kmsg.MetadataResponse](10015)
)

// ListGroups
var (
	// WantProgress is nil for the verdicts of all groups, or names the one group to list with details.
	WantProgress = field[kmsg.ListGroupsRequest](10000, asOptionalName)
	// Progress is missing while the coordinator has not measured the group.
	Progress = field[kmsg.ListGroupsResponseGroup](10000, asJSON[[]progress.Topic]())

	WantGroupCoverage = flag[kmsg.ListGroupsRequest](10006)
	GroupCoverage     = field[kmsg.ListGroupsResponse](10006, asCoverage)

	WantHiddenGroups = flag[kmsg.ListGroupsRequest](10015)
	// HiddenGroups says that ACLs have hidden a group.
	HiddenGroups = flag[kmsg.ListGroupsResponse](10015)
)

// ApiVersions
var (
	// HTTPAddress is the server's. It is sent to a client that has logged in, and whose software is kafka.OwnSoftware.
	HTTPAddress = field[kmsg.ApiVersionsResponse](0x7261, asBytes[string]())
	// ClientHost is the address of a gateway's client. A server without logins believes it for sharing resources and
	// listing clients, and for nothing else.
	ClientHost = field[kmsg.ApiVersionsRequest](0x7262, asAddress)
)

// DeleteTopics
var (
	// PreviewDeletion names a topic whose deletion is only checked. The request lists no topics, so a broker that
	// ignores the field deletes nothing.
	PreviewDeletion = field[kmsg.DeleteTopicsRequest](10005, asBytes[string]())
)

// DeleteRecords
var (
	WantTrimMessage = flag[kmsg.DeleteRecordsRequestTopicPartition](10005)
	// TrimMessage explains the partition's error code.
	TrimMessage = field[kmsg.DeleteRecordsResponseTopicPartition](10005, asBytes[string]())
)

// DescribeConfigs
var (
	// DescribedAuthor is the auth.Caller.Author of a group's setting. It is sent whenever the setting has one.
	DescribedAuthor = field[kmsg.DescribeConfigsResponseResourceConfig](10003, asBytes[string]())

	WantFactor = flag[kmsg.DescribeConfigsRequest](10004)
	// Factor is a topic's replication factor. Metadata does not give it, because a partition has more replicas
	// while it moves.
	Factor = field[kmsg.DescribeConfigsResponseResource](10004, asBigEndian[uint16]())
	// ProvisionalFactor says that nobody chose the Factor, so that it rises with the cluster.
	ProvisionalFactor = flag[kmsg.DescribeConfigsResponseResource](10014)

	WantMirror = flag[kmsg.DescribeConfigsRequest](10005)
	// Mirror is in the response for a topic that a mirror copies, or is about to create.
	Mirror = field[kmsg.DescribeConfigsResponseResource](10005, asJSON[MirrorHold]())
)

// IncrementalAlterConfigs
var (
	// KeptAuthor lets a mirror or a restore keep the DescribedAuthor of a group's setting.
	KeptAuthor = field[kmsg.IncrementalAlterConfigsRequestResourceConfig](10003, asBytes[string]())

	// WantVerdict makes the node check a change for losses, and says whether they are accepted. Without it, a node
	// acts as Kafka does.
	WantVerdict = field[kmsg.IncrementalAlterConfigsRequestResource](10006, asConsent)
	// Verdict is a losses.Verdict as JSON.
	Verdict = field[kmsg.IncrementalAlterConfigsResponseResource](10006, asBytes[[]byte]())
)

// DescribeCluster
var (
	WantStanding = flag[kmsg.DescribeClusterRequest](10000)
	// Standing says who the caller is.
	Standing = field[kmsg.DescribeClusterResponse](10000, asJSON[*auth.Standing]())
)

// ListTransactions reaches every node. A backup uses that to hold commits and compactions back.
var (
	// CommitHold is a txn.Hold, and Quiets has a txn.Quiet for each of the node's coordinators.
	CommitHold = field[kmsg.ListTransactionsRequest](10000, asBytes[[]byte]())
	Quiets     = field[kmsg.ListTransactionsResponse](10000, asBytes[[]byte]())

	// CompactionHold is a txn.CompactionHold, and Leaderships has a txn.Leadership for each partition that the node leads.
	CompactionHold = field[kmsg.ListTransactionsRequest](10001, asBytes[[]byte]())
	Leaderships    = field[kmsg.ListTransactionsResponse](10001, asBytes[[]byte]())

	WantTransactionCoverage = flag[kmsg.ListTransactionsRequest](10006)
	TransactionCoverage     = field[kmsg.ListTransactionsResponse](10006, asCoverage)
)

// DescribeShareGroupOffsets
var (
	// WantShareReport costs each partition's leader a read.
	WantShareReport = flag[kmsg.DescribeShareGroupOffsetsRequestGroup](10001)
	ShareReport     = field[kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition](10001, asJSON[*share.Report]())

	WantFinished = flag[kmsg.DescribeShareGroupOffsetsRequestGroup](10003)
	// Finished has the offsets after the start offset that the group is done with.
	Finished = field[kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition](10003, asBytes[share.Finished]())
	// Reopens also responds to WantFinished, for a partition in clientutil.GroupOffsets.Reopens.
	Reopens = flag[kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition](10013)
)

// AlterShareGroupOffsets
var (
	// RedriveRequest is in a request that lists no topics, so a broker that ignores the field resets nothing.
	RedriveRequest = field[kmsg.AlterShareGroupOffsetsRequest](10002, asJSON[Redrive]().limitedTo(64<<10))
	// RedriveState responds to a RedriveRequest that has succeeded. It is nil unless the request has read the state.
	RedriveState = field[kmsg.AlterShareGroupOffsetsResponse](10002, asJSON[*share.Group]())

	// RestoredFinished lets a restore keep the Finished offsets.
	RestoredFinished = field[kmsg.AlterShareGroupOffsetsRequestTopicPartition](10003, asBytes[share.Finished]())
)
