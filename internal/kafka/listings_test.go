package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// longListing is a backend whose list of groups takes 2 MB.
type longListing struct{ *memBackend }

func (longListing) ListGroups(_ GroupClient, _ *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, error)) {
	done([]kmsg.ListGroupsResponseGroup{{Group: strings.Repeat("g", 2_000_000)}}, nil)
}

func TestLargeListingsDoNotPileUp(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.Backend, o.Limits.MaxResponseMemory = longListing{o.Backend.(*memBackend)}, 16<<20
	})
	r.srv.outgoing.add(40 << 20)
	for range maxListings + 1 {
		c := r.dial()
		ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
		c.send(kmsg.NewPtrListGroupsRequest(), 4)
		c.closed()
	}
	r.srv.outgoing.add(-40 << 20)
	if resp := ask[*kmsg.ListGroupsResponse](r.dial(), kmsg.NewPtrListGroupsRequest(), 4); len(resp.Groups) != 1 {
		t.Errorf("with free memory, %d groups are listed", len(resp.Groups))
	}
}
