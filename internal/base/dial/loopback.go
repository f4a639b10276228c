package dial

import (
	"context"
	"net/netip"
	"slices"
)

// IsLoopback reports whether only this machine can reach a host. A name must resolve, and only to
// loopback addresses. The empty host and the wildcards stand for all interfaces.
func IsLoopback(ctx context.Context, host string) bool {
	if host == "" {
		return false
	}
	if host == "localhost" {
		return true
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	addrs, err := Lookup(ctx, host)
	return err == nil && !slices.ContainsFunc(addrs, func(addr string) bool { return !IsLoopback(ctx, addr) })
}
