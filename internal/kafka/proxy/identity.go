package proxy

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const maxLoginAnswer = 256 << 10

// A greeting says whose a new connection to a node is, so that the node shares its resources by the same owners.
type greeting struct {
	clientID          string
	software, version string
	host              netip.Addr // the client's; invalid for the gateway itself
}

func ownGreeting() greeting {
	return greeting{clientID: gatewayClient, software: gatewayClient, version: "1"}
}

func (l *link) greeting() greeting {
	hello := ownGreeting()
	if l.client == nil {
		return hello
	}
	id := l.client.Client().Identity
	hello.clientID = id.ClientID
	hello.host = id.Host
	if software, version := l.client.Software(); software != "" {
		hello.software = software
		hello.version = version
	}
	return hello
}

// reach connects to a node, and fails if another one answers. An address can lead elsewhere while
// older connections to it still work, so each connection asks. A seed, whose id is -1, may be any node.
func (g *Gateway) reach(ctx context.Context, node int32, addr string, hello greeting) (net.Conn, error) {
	nc, err := g.opts.Dial(ctx, addr)
	if err != nil || node < 0 {
		return nc, err
	}
	req := &kmsg.ApiVersionsRequest{
		Version: 5, ClientSoftwareName: hello.software, ClientSoftwareVersion: hello.version, ClusterID: new(g.view.clusterID()), NodeID: node,
	}
	if hello.host.IsValid() {
		tagged.ClientHost.Set(req, hello.host)
	}
	body, err := exchangeOn(ctx, nc, req, hello.clientID)
	// Only the code is read, which leads every version: a node that lacks this one answers in version 0.
	reader := kbin.Reader{Src: body}
	if err == nil && reader.Int16() == kerr.RebootstrapRequired.Code {
		err = fmt.Errorf("%w, %s", errElsewhere, addr)
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return nc, nil
}

// connect dials the link's node, and tells it who the client is. Without TLS a node grants no rights
// on the gateway's word, and the link is anonymous.
func (l *link) connect(ctx context.Context) (net.Conn, error) {
	hello := l.greeting()
	nc, err := l.g.reach(ctx, l.node, l.addr, hello)
	if err != nil {
		return nil, err
	}
	if peer, _ := tlsnet.PeerOf(nc); l.client == nil || !peer.Encrypted {
		return nc, nil
	}
	// The gateway's own listener ends a login that has expired. A link outlives its renewals.
	caller := *l.client.Caller()
	caller.Expires = time.Time{}
	if err = beginSASL(ctx, nc, access.Assert, hello.clientID); err == nil {
		_, err = sendSASL(ctx, nc, caller.Swapped(), hello.clientID)
	}
	if err == nil {
		return nc, nil
	}
	nc.Close()
	if errors.Is(err, kerr.SaslAuthenticationFailed) { // the user was deleted or banned
		l.client.Abort(err)
	}
	return nil, err
}

// relay is an access.Authenticator that asks a node, on a connection for each login.
type relay struct{ g *Gateway }

// Implicit implements access.Authenticator.
func (r relay) Implicit(ctx context.Context, from access.Origin) (auth.Caller, error) {
	login, verdict, err := r.begin(ctx, from, "")
	if err != nil {
		return auth.Caller{}, err
	}
	login.Close()
	if verdict.Caller == nil {
		return auth.Caller{}, fmt.Errorf("%w: the node named no caller", access.ErrUnavailable)
	}
	return *verdict.Caller, nil
}

// Begin implements access.Authenticator.
func (r relay) Begin(ctx context.Context, from access.Origin, mechanism string) (access.Exchange, error) {
	if mechanism == "" {
		mechanism = "none" // or it would stand for Implicit
	}
	login, _, err := r.begin(ctx, from, mechanism)
	return login, err
}

func (r relay) begin(ctx context.Context, from access.Origin, mechanism string) (login relayed, v access.Verdict, err error) {
	node, err := r.g.view.awaitHome(ctx)
	if addr, _ := r.g.view.address(node); err == nil {
		login.nc, err = r.g.reach(ctx, node, addr, ownGreeting())
	}
	if err != nil {
		return login, v, fmt.Errorf("%w: %w", access.ErrUnavailable, err)
	}
	if peer, _ := tlsnet.PeerOf(login.nc); !peer.Encrypted && mechanism == "" && from.Anonymous {
		return login, access.Verdict{Caller: new(from.Caller(auth.Anonymous, ""))}, nil // the node is not secured yet
	}
	if err = beginSASL(ctx, login.nc, access.Relay, gatewayClient); err != nil {
		err = fmt.Errorf("%w: %w", access.ErrUnavailable, err)
	} else {
		v, err = login.ask(ctx, access.Relayed{From: &from, Mechanism: mechanism})
	}
	if err != nil {
		login.Close()
	}
	return login, v, err
}

// relayed is a client's login at a node.
type relayed struct{ nc net.Conn }

// Step implements access.Exchange.
func (r relayed) Step(ctx context.Context, message []byte) ([]byte, *auth.Caller, error) {
	v, err := r.ask(ctx, access.Relayed{Message: message})
	return v.Reply, v.Caller, err
}

// Close implements access.Exchange.
func (r relayed) Close() { r.nc.Close() }

func (r relayed) ask(ctx context.Context, step access.Relayed) (v access.Verdict, err error) {
	reply, err := sendSASL(ctx, r.nc, step, gatewayClient)
	if err == nil {
		err = json.Unmarshal(reply, &v)
	}
	if err != nil {
		return v, fmt.Errorf("%w: %w", access.ErrUnavailable, err)
	}
	return v, v.Err()
}

func beginSASL(ctx context.Context, nc net.Conn, mechanism, clientID string) error {
	resp, err := roundTrip(ctx, nc, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}, clientID)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode)
}

func sendSASL(ctx context.Context, nc net.Conn, message any, clientID string) ([]byte, error) {
	text, err := json.Marshal(message)
	if err != nil {
		return nil, err
	}
	resp, err := roundTrip(ctx, nc, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: text}, clientID)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.SASLAuthenticateResponse)
	return r.SASLAuthBytes, kerr.ErrorForCode(r.ErrorCode)
}

// roundTrip asks on a connection that has nothing else under way, and closes it if ctx ends first.
func roundTrip(ctx context.Context, nc net.Conn, req kmsg.Request, clientID string) (kmsg.Response, error) {
	body, err := exchangeOn(ctx, nc, req, clientID)
	if err != nil {
		return nil, err
	}
	return decode(req, body)
}

// exchangeOn is roundTrip without decoding the response's body.
func exchangeOn(ctx context.Context, nc net.Conn, req kmsg.Request, clientID string) ([]byte, error) {
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := nc.Write(newFlight(req, clientID).frame[0]); err != nil {
		return nil, err
	}
	var head [4]byte
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxLoginAnswer {
		return nil, fmt.Errorf("answer of %d bytes to a login", size)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(nc, frame); err != nil {
		return nil, err
	}
	_, body, err := kafka.SplitResponse(frame, false)
	return body, err
}
