package owner

import (
	"context"
	"net/http"
	"net/netip"
	"strings"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// Header has the address of the client for which a gateway or node sends a request, a space, and the client's software.
const Header = "Raftsman-Client"

// A sender is what a request says of its client.
type sender struct {
	host     netip.Addr
	software string // such as curl/8.5.0
	passedOn bool
}

// senderOf believes Header if the other end is trusted.
func senderOf(r *http.Request, trusted bool) sender {
	if trusted {
		address, software, _ := strings.Cut(r.Header.Get(Header), " ")
		if host, err := netip.ParseAddr(address); err == nil {
			return sender{host: host.WithZone(""), software: product(software), passedOn: true}
		}
	}
	return sender{host: hostOf(r.RemoteAddr), software: product(r.UserAgent())}
}

func hostOf(remote string) netip.Addr {
	addr, _ := netip.ParseAddrPort(remote) // clients without an address share one
	return addr.Addr().Unmap().WithZone("")
}

// product returns the first word of a User-Agent, up to any byte that is not printable ASCII.
func product(agent string) string {
	agent = agent[:min(len(agent), fair.MaxClientID)]
	if end := strings.IndexFunc(agent, func(r rune) bool { return r <= ' ' || r > '~' }); end >= 0 {
		return agent[:end]
	}
	return agent
}

func (s sender) clientID() string {
	name, _, _ := strings.Cut(s.software, "/")
	return name
}

// Pass makes a request to a node count for the owner of the request in ctx, if there is one.
func Pass(ctx context.Context, h http.Header) {
	if r := Of(ctx); r != nil {
		h.Set(Header, r.sender.host.String()+" "+r.sender.software)
	}
}
