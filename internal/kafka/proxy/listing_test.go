package proxy

import (
	"context"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A listing includes a live node that the gateway has not reached yet.
func TestListingWaitsForListedNode(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	var asking atomic.Bool
	var failures atomic.Int32
	s.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		// One more attempt fails after the request, so that it arrives before node 2 is up.
		if addr == s.ln[1].Addr().String() && (!asking.Load() || failures.Add(1) == 1) {
			return nil, os.ErrDeadlineExceeded
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	g, addr := s.gateway()
	testwait.True(t, "node 1", func() bool { return len(g.view.up()) == 1 })
	client := s.connect(g, addr)
	asking.Store(true)
	resp := client.ask(&kmsg.ListGroupsRequest{Version: 2}).(*kmsg.ListGroupsResponse)
	var groups []string
	for _, group := range resp.Groups {
		groups = append(groups, group.Group)
	}
	if resp.ErrorCode != 0 || !slices.Equal(groups, []string{"of 1", "of 2"}) {
		t.Errorf("groups %q with error code %d", groups, resp.ErrorCode)
	}
}

func TestListingDoesNotWaitForStoppedNode(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	s.ln[1].Close()
	g, _ := s.gateway()
	testwait.True(t, "node 2 to count as stopped", func() bool { return len(g.view.up()) == 1 && !g.view.missesListed() })
}
