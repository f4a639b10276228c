package backend

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/limits/budget"
)

// Groups is the part of a Node that coordinates consumer groups.
type Groups interface {
	// GroupCoordinator names the live node that coordinates a group. While there
	// is none it fails with COORDINATOR_NOT_AVAILABLE, after having waited a
	// moment for one, until ctx ends at most.
	GroupCoordinator(ctx context.Context, group string) (node int32, err error)

	// Coordinate hands a request that is about one group to its coordinator,
	// which is on this node or else fails with NOT_COORDINATOR. done is called
	// once, on any goroutine, with the response or an error. The request belongs
	// to the backend until then. It does not block.
	//
	// Requests are JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit,
	// OffsetFetch, OffsetDelete and group.ConsumerHeartbeat; DescribeGroups,
	// ConsumerGroupDescribe and DeleteGroups with one name; and those of share groups.
	// Topics have names in them, in all versions.
	Coordinate(group string, c GroupClient, req kmsg.Request, done func(kmsg.Response, error))

	// ListGroups hands the request to every coordinator on this node; done gets
	// all groups that match, the partitions that they come from, and the error of those that could not tell.
	ListGroups(c GroupClient, req *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, tagged.Coverage, error))

	// ConfiguredGroups names the groups that have configurations of their own, in order.
	ConfiguredGroups() []string
}

// GroupClient is who sent a request, as DescribeGroups shows it, and how it needs its response.
type GroupClient struct {
	ID      string // of the request's header
	Host    string // the peer's address with Kafka's slash before it
	Creator budget.Creator
	// Confirm holds the response back until a majority has confirmed that the coordinator still leads.
	Confirm bool
}
