package peers

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// listeners are those of nodes 1 and 2.
type listeners [2]net.Listener

func (l listeners) NodeOf(replica uint64) (int32, bool) { return int32(replica), true }
func (l listeners) PeerAddr(node int32) (string, bool)  { return l[node-1].Addr().String(), true }
func (l listeners) Peers() []int32                      { return []int32{1, 2} }

func TestNodeThatAnswersOnlyPingsIsUp(t *testing.T) {
	for _, echo := range []string{"refused", "unanswered"} {
		t.Run(echo, func(t *testing.T) {
			var lns listeners
			var nets [2]*raftnet.Net
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			var err error
			for i := range lns {
				lns[i], err = net.Listen("tcp", "127.0.0.1:0")
				check(err)
			}
			for i := range nets {
				id := identity.Identity{ClusterID: "c", NodeID: int32(i + 1), Incarnation: "i"}
				nets[i], err = raftnet.New(raftnet.Options{Identity: id, Listener: lns[i], Resolver: lns})
				check(err)
				t.Cleanup(func() { _ = nets[i].Close() })
			}
			ctx, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			held, release := context.WithCancel(t.Context())
			defer release()
			received := make(chan time.Time, 1)
			if echo == "unanswered" {
				nets[1].Handle(peercall.KindEcho.Number, func(int32, []byte) ([]byte, error) {
					received <- time.Now()
					<-held.Done()
					return nil, nil
				})
			}
			v := NewLiveness(nets[0])
			check(nets[0].Start())
			check(nets[1].Start())
			testwait.True(t, "the peer", func() bool { return nets[0].Alive(2) })
			result := make(chan error, 1)
			go func() { result <- v.call(ctx, 2) }()
			if echo == "unanswered" {
				at := <-received
				testwait.True(t, "a pong", func() bool { pong, _ := nets[0].LastPong(2); return pong.After(at) })
				giveUp()
			}
			check(<-result)

			release()
			check(nets[1].Close())
			testwait.True(t, "its loss", func() bool { return !nets[0].Alive(2) })
			if v.call(t.Context(), 2) == nil {
				t.Error("a stopped node counts as up")
			}
		})
	}
}
