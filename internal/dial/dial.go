// Package dial is where all connections to the Kafka and HTTP ports of nodes are made.
package dial

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Func opens a connection to an address.
type Func = func(ctx context.Context, addr string) (net.Conn, error)

// TCP gives up after a timeout; 0: when its context ends.
func TCP(timeout time.Duration) Func {
	d := net.Dialer{Timeout: timeout, KeepAlive: 15 * time.Second}
	return func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
}

func withNetwork(open Func) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return open(ctx, addr) }
}

// Kafka returns a client whose connections open makes.
func Kafka(open Func, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.Dialer(withNetwork(open)), kgo.DisableClientMetrics()}, opts...)...)
}

// HTTP returns a transport whose connections open makes. The caller may tune it before its first use.
func HTTP(open Func) *http.Transport { return &http.Transport{DialContext: withNetwork(open)} }

// URL returns the URL of a path on a node. addr is HOST:PORT, or a URL with http or https.
func URL(addr, path string) (string, error) {
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	u, err := url.Parse(strings.TrimRight(addr, "/") + path)
	if err != nil {
		return "", fmt.Errorf("%q is not HOST:PORT", addr)
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "", fmt.Errorf("%q is not HOST:PORT or a URL with http or https", addr)
	}
	return u.String(), nil
}
