package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// longListing is a backend whose list of groups takes 2 MB.
type longListing struct{ *memBackend }

func (longListing) ListGroups(_ backend.GroupClient, _ *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, tagged.Coverage, error)) {
	done(slices.Repeat([]kmsg.ListGroupsResponseGroup{{Group: strings.Repeat("g", 20_000)}}, 100), tagged.Coverage{}, nil)
}

func TestLargeListingsDoNotPileUp(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.Backend, o.Limits.MaxResponseMemory = longListing{o.Backend.(*memBackend)}, 16<<20
	})
	hog := r.hold(r.srv.responses, "raw", 40<<20)
	for range maxListings + 1 {
		c := r.dial()
		ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
		c.send(kmsg.NewPtrListGroupsRequest(), 4)
		c.closed()
	}
	hog.Release()
	if resp := ask[*kmsg.ListGroupsResponse](r.dial(), kmsg.NewPtrListGroupsRequest(), 4); len(resp.Groups) != 100 {
		t.Errorf("with free memory, %d groups are listed", len(resp.Groups))
	}
}
