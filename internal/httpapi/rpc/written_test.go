package rpc

import (
	"errors"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kerr"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/base/dial"
)

// beside is a node that knows another one's address.
type beside struct {
	lonely
	addr string
}

func (b beside) Peer(int32) Peer { return Peer{HTTP: b.addr, Alive: true} }

// A batch that was sent to its leader may have been written, unless that one says that it was
// not.
func TestLeaderSaysWhetherItHasWritten(t *testing.T) {
	for name, c := range map[string]struct {
		says string // HeaderWritten
		lost bool   // the leader, with the request
		want bool
	}{"it was not": {"no", false, false}, "nobody knows": {"unknown", false, true}, "no word of it": {"", false, true}, "lost": {"", true, true}} {
		b := beside{addr: another(t, func(w http.ResponseWriter, r *http.Request) {
			if c.lost {
				panic(http.ErrAbortHandler)
			}
			err := refuse(connect.CodeUnavailable, "not now")
			if c.says != "" {
				err.Meta().Set(HeaderWritten, c.says)
			}
			_ = connect.NewErrorWriter().Write(w, r, err)
		})}
		g := &Gateway{backend: b, peers: newPeers(b, dial.TCP(0))}
		defer g.peers.close()
		doubt, err := g.appendThere(t.Context(), 2, 0, "t", v1.Compression_COMPRESSION_UNSPECIFIED, &batch{records: []*v1.Record{{}}})
		if err == nil || doubt != c.want {
			t.Errorf("%s: in doubt: %v, %v", name, doubt, err)
		}
	}
}

// "no" is said only of a request of which nothing was written: that one may be sent again.
func TestPartlyWritten(t *testing.T) {
	written, refused, doubtful := &batch{}, &batch{err: kerr.MessageTooLarge}, &batch{err: kerr.RequestTimedOut, doubtful: true}
	for _, c := range []struct {
		batches []*batch
		want    string
	}{{[]*batch{refused}, "no"}, {[]*batch{written, refused}, "unknown"}, {[]*batch{refused, doubtful}, "unknown"}} {
		_, err := produced(&v1.ProduceRequest{Topic: "t"}, c.batches)
		var e *connect.Error
		if !errors.As(err, &e) || e.Meta().Get(HeaderWritten) != c.want {
			t.Errorf("written: %v, want %s", err, c.want)
		}
	}
}
