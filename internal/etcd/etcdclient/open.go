package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/raftsman/raftsman/internal/base/dial"
)

// FindAnonymous returns an endpoint beyond loopback for which the target has neither a login nor a
// certificate, or "". etcd serves the target there only if it serves anybody. It does not connect.
func (e Target) FindAnonymous(ctx context.Context) string {
	if e.User != "" {
		return ""
	}
	for _, url := range e.Endpoints {
		showsCertificate := e.Cert != "" && e.usesTLS(url)
		if !showsCertificate && !isLocal(ctx, url) {
			return url
		}
	}
	return ""
}

// FindOpen returns a URL beyond loopback at which etcd has just served a client without a login or a
// certificate, or "". Members that are down, have no quorum or outlast ctx count as closed.
func (e Target) FindOpen(ctx context.Context) string {
	endpoints := e.Endpoints
	if len(endpoints) == 0 && e.DiscoverySRV != "" {
		endpoints, _ = lookUpEtcd(ctx, e.DiscoverySRV) // without DNS, etcd is down
	}
	return firstResult(ctx, endpoints, func(ctx context.Context, url string) string {
		if isLocal(ctx, url) { // etcd may listen on the network too
			return cmp.Or(e.openOnAllAddresses(ctx, url), firstResult(ctx, e.advertised(ctx, url), e.openAt))
		}
		return e.openAt(ctx, url)
	})
}

// UsesPorts reports whether FindOpen has anything to try, which a Unix socket is not.
func (e Target) UsesPorts() bool {
	hasPort := func(url string) bool { return !isSocket(url) }
	return e.DiscoverySRV != "" || slices.ContainsFunc(e.Endpoints, hasPort)
}

// openAt returns url if it is beyond loopback, and any of its addresses serves an anonymous read.
func (e Target) openAt(ctx context.Context, url string) string {
	if isLocal(ctx, url) {
		return ""
	}
	return firstResult(ctx, e.addresses(ctx, url), func(ctx context.Context, addr string) string {
		if !e.servesAnybody(ctx, addr, e.usesTLS(url)) {
			return ""
		}
		return url
	})
}

// unusedLoopback is an address that nobody chooses, so what responds there listens on all addresses.
const unusedLoopback = "127.255.255.254"

// openOnAllAddresses returns the wildcard address of an etcd on this machine that serves anybody there, or "".
func (e Target) openOnAllAddresses(ctx context.Context, url string) string {
	if isSocket(url) || e.Dial != nil || runtime.GOOS != "linux" { // only Linux routes all of 127/8
		return ""
	}
	_, port, _ := net.SplitHostPort(hostPort(url)) // isLocal has parsed it
	if !e.servesAnybody(ctx, net.JoinHostPort(unusedLoopback, port), e.usesTLS(url)) {
		return ""
	}
	return net.JoinHostPort("0.0.0.0", port)
}

func (e Target) servesAnybody(ctx context.Context, addr string, withTLS bool) bool {
	conn, err := e.dialAnonymously(addr, withTLS)
	if err != nil {
		return false
	}
	defer conn.Close()
	read := &etcdserverpb.RangeRequest{Key: []byte(e.Prefix), CountOnly: true}
	_, err = etcdserverpb.NewKVClient(conn).Range(ctx, read)
	return err == nil
}

// advertised returns the members' client URLs, if etcd tells them to an anonymous client.
func (e Target) advertised(ctx context.Context, url string) (urls []string) {
	if isSocket(url) {
		return nil
	}
	conn, err := e.dialAnonymously(hostPort(url), e.usesTLS(url))
	if err != nil {
		return nil
	}
	defer conn.Close()
	list, err := etcdserverpb.NewClusterClient(conn).MemberList(ctx, new(etcdserverpb.MemberListRequest))
	if err != nil {
		return nil
	}
	for _, m := range list.Members {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

// addresses resolves a URL, because one name may stand for members with different settings.
func (e Target) addresses(ctx context.Context, url string) (addrs []string) {
	addr := hostPort(url)
	if e.Dial != nil || !dial.IsName(addr) {
		return []string{addr}
	}
	host, port, _ := net.SplitHostPort(addr) // IsName has parsed it
	ips, _ := dial.Lookup(ctx, host)         // without an address the member is down
	for _, ip := range ips {
		addrs = append(addrs, net.JoinHostPort(ip, port))
	}
	return addrs
}

// dialAnonymously makes a connection whose requests fail at once if it is refused. It carries no
// secret, so it does not verify etcd's certificate.
func (e Target) dialAnonymously(addr string, withTLS bool) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if withTLS {
		transport = credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(transport)}
	if e.Dial != nil {
		options = append(options, grpc.WithContextDialer(e.Dial))
	}
	return grpc.NewClient("passthrough:///"+addr, options...)
}

func (e Target) usesTLS(url string) bool {
	if strings.Contains(url, "://") {
		return strings.HasPrefix(url, "https://")
	}
	return e.CACert != "" || e.Cert != ""
}

func hostPort(url string) string {
	addr := strings.TrimPrefix(strings.TrimPrefix(url, "http://"), "https://")
	addr, _, _ = strings.Cut(addr, "/")
	return addr
}

func isSocket(url string) bool {
	return strings.HasPrefix(url, "unix:") || strings.HasPrefix(url, "unixs:")
}

func isLocal(ctx context.Context, url string) bool {
	host, _, _ := net.SplitHostPort(hostPort(url))
	return isSocket(url) || dial.IsLoopback(ctx, host)
}

// firstResult tries all items at once, and returns the first result that is not empty.
func firstResult(ctx context.Context, items []string, try func(context.Context, string) string) string {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan string, len(items))
	for _, item := range items {
		wg.Go(func() { results <- try(ctx, item) })
	}
	for range items {
		if result := <-results; result != "" {
			return result
		}
	}
	return ""
}
