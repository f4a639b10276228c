package node

import (
	"net"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi/rpc"
)

// openHTTPGateway makes the services of the HTTP port.
func (n *Node) openHTTPGateway() (err error) {
	n.http, err = rpc.New(rpc.Options{
		Backend: httpBackend{backend{n}, operator{n}}, Kafka: n.kafkaLns[0].Advertised, Ready: n.readiness,
		Logger: n.log.With("door", "http gateway"), Tracer: n.tracer,
		Limits: rpc.Limits{
			MaxRequestBytes: n.cfg.HTTPMaxRequestBytes, MaxRequests: n.cfg.HTTPMaxRequests, ReadMemory: n.cfg.memory().Unpacked(),
			AllowedHosts: n.cfg.HTTPAllowedHosts, AllowedOrigins: n.cfg.HTTPAllowedOrigins,
		},
	})
	if err != nil {
		return err
	}
	n.onClose("HTTP gateway", n.http.Close)
	return nil
}

// httpBackend is the node as its HTTP gateway sees it.
type httpBackend struct {
	backend
	operator
}

var _ rpc.Backend = httpBackend{}

// Connect implements rpc.Backend.
func (b httpBackend) Connect() net.Conn { return b.backend.n.kafka.Connect() }

// Peer implements rpc.Backend.
func (b httpBackend) Peer(node int32) rpc.Peer {
	n := b.backend.n
	known, _ := n.peers.node(node)
	return rpc.Peer{HTTP: known.HTTP, Alive: n.alive(node), Fit: known.State == cluster.StateReady && known.SlowDiskMS == 0}
}
