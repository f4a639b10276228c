package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// elsewhere is a node whose groups are coordinated by another one.
type elsewhere struct{}

var _ backend.Groups = elsewhere{}

func (elsewhere) GroupCoordinator(context.Context, string) (int32, error) {
	return 0, kerr.CoordinatorNotAvailable
}

func (elsewhere) Coordinate(_ string, _ backend.GroupClient, _ kmsg.Request, done func(kmsg.Response, error)) {
	done(nil, kerr.NotCoordinator)
}

func (elsewhere) ListGroups(_ backend.GroupClient, _ *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, tagged.Coverage, error)) {
	done(nil, tagged.Coverage{}, nil)
}

func (elsewhere) ConfiguredGroups() []string { return nil }
