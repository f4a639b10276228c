package cmdutil

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/kafka"
)

// httpOfBrokers asks each broker for its HTTP address. One that does not tell, as before a login, is expected
// at the standard port of its host.
func httpOfBrokers(cmd *cobra.Command, brokers []string) ([]string, error) {
	found, errs := make([][]string, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, broker := range brokers {
		wg.Go(func() { found[i], errs[i] = httpOfBroker(cmd, broker) })
	}
	wg.Wait()
	if addrs := slices.Concat(found...); len(addrs) > 0 {
		return addrs, nil
	}
	return nil, UnreachableError{errors.Join(errs...)}
}

func httpOfBroker(cmd *cobra.Command, broker string) ([]string, error) {
	client, err := newKafkaClient(cmd, []string{broker})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := dial.WithTimeout(cmd.Context(), nextTimeout)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = kafka.OwnSoftware, softwareVersion()
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, unreachable(ctx, broker, err)
	}
	told := ports[httpPort].standard
	if address, ok := tagged.HTTPAddress.Get(resp); ok {
		told = address
	}
	// The advertised name may be one that only the nodes resolve.
	return slices.Compact([]string{reachable(told, hostOf(broker)), withHost(told, hostOf(broker))}), nil
}

// brokersOfHTTP asks the first node that responds for its Kafka address. Of several listeners it
// prefers one on the host by which the node was reached.
func brokersOfHTTP(cmd *cobra.Command, addrs []string) ([]string, error) {
	h := HTTPFlags{found: resolved{addrs: addrs}}
	var told httpapi.Addresses
	if err := h.GetJSON(cmd, "/addresses", &told); err != nil {
		return nil, err
	}
	if len(told.Kafka) == 0 {
		return nil, fmt.Errorf("the node at %s does not serve Kafka clients yet; raftsman cluster health says why", addrs[h.preferred])
	}
	host := hostOf(addrs[h.preferred])
	near := slices.IndexFunc(told.Kafka, func(addr string) bool { return hostOf(addr) == host || isLocal(hostOf(addr)) && isLocal(host) })
	return []string{reachable(told.Kafka[max(near, 0)], host)}, nil
}

// reachable replaces a host that means "this machine" to the node by the one that led to the node.
func reachable(addr, dialled string) string {
	if host := hostOf(addr); isLocal(host) && !isLocal(dialled) || isUnspecified(host) {
		return withHost(addr, dialled)
	}
	return addr
}

func withHost(addr, host string) string {
	_, number, _ := net.SplitHostPort(addr) // without one the connection fails, and says so
	return net.JoinHostPort(host, number)
}

// hostOf takes HOST:PORT or a URL.
func hostOf(addr string) string {
	text, _ := dial.URL(addr, "/")
	if u, err := url.Parse(text); err == nil {
		return u.Hostname()
	}
	return ""
}

func isLocal(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || ip.IsLoopback()
}

func isUnspecified(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return host == "" || ip.IsUnspecified()
}
