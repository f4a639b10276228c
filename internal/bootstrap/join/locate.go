package join

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/raftsman/raftsman/internal/base/dial"
)

// Location is how the other nodes reach a node. Either field may be unknown.
type Location struct {
	Host string // an IP address of this machine
	Name string
}

// Locate completes what the operator has given, from the seeds' addresses. recorded is the name of
// the node's etcd member, if it has one.
func Locate(ctx context.Context, given Location, recorded string, seeds []string) Location {
	if given.Host == "" && given.Name != "" {
		given.Host = ownAddress(resolve(ctx, given.Name))
	}
	if given.Host != "" && given.Name != "" {
		return given
	}
	found := make([]resolvedSeed, len(seeds))
	var wg sync.WaitGroup
	for i, addr := range seeds {
		wg.Go(func() { found[i] = resolvedSeed{hostOf(addr), resolve(ctx, hostOf(addr))} })
	}
	wg.Wait()
	at, hostname := given, ""
	if at.Host == "" {
		at.Host = addressTowards(found)
		hostname, _ = os.Hostname() // it says nothing about a network that the operator chose
	}
	if at.Name == "" {
		at.Name = ownSeed(found, recorded, hostname, at.Host)
	}
	return at
}

type resolvedSeed struct {
	host  string
	addrs []string
}

func resolve(ctx context.Context, host string) []string {
	addrs, _ := dial.Lookup(ctx, host) // a node that is down may have no address
	return addrs
}

// addressTowards returns this machine's address on the seeds' network, or "".
func addressTowards(seeds []resolvedSeed) string {
	var remote []string
	allLocal := true
	for _, s := range seeds {
		remote = append(remote, slices.DeleteFunc(slices.Clone(s.addrs), local)...)
		allLocal = allLocal && len(s.addrs) > 0 && len(remote) == 0
	}
	if allLocal {
		return "127.0.0.1"
	}
	if own := ownAddress(remote); own != "" {
		return own
	}
	for _, addr := range remote {
		if from, err := routeTo(net.JoinHostPort(addr, "1")); err == nil {
			return from
		}
	}
	return ""
}

// ownSeed returns this node's name among the seeds, or "". DNS counts last, because it may be stale.
func ownSeed(seeds []resolvedSeed, recorded, hostname, address string) string {
	hostname = strings.ToLower(hostname)
	for _, mine := range []func(resolvedSeed) bool{
		func(s resolvedSeed) bool { return s.host == recorded },
		func(s resolvedSeed) bool { return s.host == hostname || slices.ContainsFunc(s.addrs, local) }, // Debian maps its own name to loopback
		func(s resolvedSeed) bool { return slices.Contains(s.addrs, address) },
	} {
		for _, s := range seeds {
			if _, err := netip.ParseAddr(s.host); err != nil && !local(s.host) && !local(address) && mine(s) {
				return s.host
			}
		}
	}
	return ""
}
