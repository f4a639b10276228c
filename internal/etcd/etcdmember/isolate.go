package etcdmember

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/raftsman/raftsman/internal/base/dial"
)

const isolateInterval = time.Second

// isolateDenied drops the raft messages to and from members that Admit refuses, until ctx ends. etcd does not
// show the certificates of the connections that it opens, so each member's is fetched from its peer port.
//
// Voters stay connected if the others are no majority even when all run: their removal then needs their votes.
func (t *TLS) isolateDenied(ctx context.Context, s *etcdserver.EtcdServer, client *tls.Config) {
	transport := transportOf(s)
	known := make(map[types.ID]*remoteMember)
	identified := make(chan struct{}, 1)
	var fetches sync.WaitGroup
	defer fetches.Wait()
	for ctx.Err() == nil {
		members, last := s.Cluster().Members(), known
		known = make(map[types.ID]*remoteMember)
		denied, margin := make(map[types.ID]bool), 0
		for _, m := range members {
			if addr, secure := strings.CutPrefix(m.PeerURLs[0], "https://"); secure && m.ID != s.MemberID() {
				r := last[m.ID]
				if r == nil || r.addr != addr {
					r = &remoteMember{addr: addr}
				}
				cert := r.cert.Load()
				known[m.ID], denied[m.ID] = r, cert != nil && t.Admit(cert) != nil
				// A refused certificate may have been replaced.
				if (cert == nil || denied[m.ID]) && r.fetching.CompareAndSwap(false, true) {
					fetches.Go(func() { r.fetchCertificate(ctx, client, identified) })
				}
			}
			switch {
			case m.IsLearner:
			case denied[m.ID]:
				margin--
			default:
				margin++
			}
		}
		for _, m := range members {
			switch peer, ok := transport.Get(m.ID).(rafthttp.Pausable); {
			case !ok:
			case denied[m.ID] && (m.IsLearner || margin > 0):
				peer.Pause()
			default:
				peer.Resume()
			}
		}
		select {
		case <-ctx.Done():
		case <-identified:
		case <-time.After(isolateInterval):
		}
	}
}

// transportOf reads a private field. The public CutPeer is no substitute: on a member that has joined since its
// start, it also stops a pipeline, and etcd panics when it stops that again.
func transportOf(s *etcdserver.EtcdServer) *rafthttp.Transport {
	v := reflect.ValueOf(s).Elem().FieldByName("r").FieldByName("transport").Elem()
	if v.Type() != reflect.TypeFor[*rafthttp.Transport]() {
		panic("BUG: this version of etcd has another transport")
	}
	return (*rafthttp.Transport)(v.UnsafePointer())
}

type remoteMember struct {
	addr     string
	cert     atomic.Pointer[x509.Certificate]
	fetching atomic.Bool
}

// fetchCertificate keeps the last one if it fails. It signals its first success.
func (r *remoteMember) fetchCertificate(ctx context.Context, client *tls.Config, identified chan<- struct{}) {
	defer r.fetching.Store(false)
	ctx, cancel := dial.WithTimeout(ctx, requestTimeout)
	defer cancel()
	nc, err := dial.TCP(0)(ctx, r.addr)
	if err != nil {
		return
	}
	conn := tls.Client(nc, client)
	defer conn.Close()
	if conn.HandshakeContext(ctx) == nil && r.cert.Swap(conn.ConnectionState().PeerCertificates[0]) == nil {
		select {
		case identified <- struct{}{}:
		default:
		}
	}
}
