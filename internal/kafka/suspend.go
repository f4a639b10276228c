package kafka

import (
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var errSuspended = errors.New("the node can't serve now")

// lingerer is a TCP connection, with or without TLS.
type lingerer interface{ SetLinger(seconds int) error }

// Suspend cuts all connections, and new ones as they come, until Resume: clients
// turn to the other nodes at once instead of waiting for answers that this one
// can't give. What they had sent may still take effect.
func (s *Server) Suspend() {
	s.mu.Lock()
	s.suspended = true
	s.mu.Unlock()
	for _, c := range s.open() {
		c.abort(errSuspended)
	}
}

// SetAside says whether the node has stepped aside and leads nothing. Meanwhile a request that
// servedAside does not list ends its connection, and the client turns to another node.
func (s *Server) SetAside(aside bool) { s.steppedAside.Store(aside) }

// servedAside reports whether req is part of a login, or meant for a coordinator. Those need the answer
// NOT_COORDINATOR: franz-go keeps its coordinator for as long as that accepts connections.
func servedAside(a *api, req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		// librdkafka must fail here: it repeats a request for metadata on the first node that greets it.
		return req.ClientSoftwareName == "kgo" || req.ClientSoftwareName == OwnSoftware
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest,
		*kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.TxnOffsetCommitRequest,
		*kmsg.EndTxnRequest, *kmsg.DescribeTransactionsRequest:
		return true
	case *kmsg.InitProducerIDRequest:
		return req.TransactionalID != nil
	}
	return a.grouped
}

// reset makes the coming Close of a connection a reset instead of an orderly end.
// Connections that end before their first answer, that to ApiVersions aside (the
// node stops, or can't serve), end so: clients take an orderly end there for a
// sign of wrong security settings, and some then give up (franz-go fails an
// idempotent producer). It is set from the start, since a process that dies
// closes nothing itself.
func reset(nc net.Conn) {
	if tc, ok := nc.(lingerer); ok {
		tc.SetLinger(0)
	}
}

// Resume lets clients come again.
func (s *Server) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspended = false
}

// orderly takes reset back: what is still to be sent is not lost by Close.
func orderly(nc net.Conn) {
	if tc, ok := nc.(lingerer); ok {
		tc.SetLinger(-1)
	}
}
