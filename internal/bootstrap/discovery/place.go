package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	placeWait = 30 * time.Second // for a network that comes later than the node
	placeLook = 500 * time.Millisecond
)

// Place is where the group is reached from.
type Place struct {
	Interface string
	Addr      netip.Prefix // the interface's address and network
}

// AwaitPlace finds the place to look or answer from, on a machine that may have booted
// just now. If the address of the last start does not come back, another one does in the
// end.
func AwaitPlace(ctx context.Context, opts Options) (Place, error) {
	opts.setDefaults()
	place, err := findPlace(opts, false)
	if err == nil {
		return place, nil
	}
	opts.Logger.Warn("waiting for the network", "at_most", placeWait, "err", err)
	enough := time.After(placeWait)
	for err != nil {
		select {
		case <-ctx.Done():
			return Place{}, ctx.Err()
		case <-enough:
			opts.Addr = netip.Addr{}
			return findPlace(opts, true)
		case <-time.After(placeLook):
			place, err = findPlace(opts, false)
		}
	}
	return place, nil
}

// findPlace returns the interface that is named in the options; else the one with the
// node's address, the one that the group is routed to, or, for a node that had no address
// yet, the first that leads out of this machine. In the end any will do but a bridge.
func findPlace(opts Options, end bool) (Place, error) {
	g, err := groupAddr(opts.Group)
	if err != nil {
		return Place{}, err
	}
	if opts.Interface != "" {
		ifi, err := net.InterfaceByName(opts.Interface)
		if err != nil {
			return Place{}, fmt.Errorf("network interface %s: %w", opts.Interface, err)
		}
		p, ok := placeAmong([]net.Interface{*ifi}, netip.Addr{})
		if !ok {
			return Place{}, fmt.Errorf("network interface %s has no IPv4 address", opts.Interface)
		}
		return p, nil
	}
	all, err := net.Interfaces()
	if err != nil {
		return Place{}, err
	}
	up := having(all, net.FlagUp|net.FlagMulticast)
	out := leadingOut(up, all, end)
	var routed netip.Addr
	if c, err := net.DialUDP("udp4", nil, g); err == nil { // sends nothing
		routed = c.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
		c.Close()
	}
	for _, try := range []struct {
		among []net.Interface
		addr  netip.Addr
	}{{having(out, net.FlagRunning), opts.Addr}, {up, routed}, {up, opts.Addr}} {
		if p, ok := placeAmong(try.among, try.addr); ok && try.addr.IsValid() {
			return p, nil
		}
	}
	if opts.Addr.IsValid() {
		return Place{}, fmt.Errorf("no network interface has the address %s, which this node had", opts.Addr)
	}
	if p, ok := placeAmong(out, netip.Addr{}); ok {
		return p, nil
	}
	return Place{}, errors.New("no network interface is up with an IPv4 address and multicast (container bridges do not count); name one with --discover-interface")
}

// having are the interfaces with these flags, without loopback.
func having(all []net.Interface, flags net.Flags) []net.Interface {
	return slices.DeleteFunc(slices.Clone(all), func(i net.Interface) bool {
		return i.Flags&flags != flags || i.Flags&net.FlagLoopback != 0
	})
}

const sysNet = "/sys/class/net"

// leadingOut are those that are a network card or lie above one. Where there is no card,
// as in a container, or the LAN is on another kind, they are all but bridges.
func leadingOut(up, all []net.Interface, any bool) []net.Interface {
	cards := !any && slices.ContainsFunc(all, func(i net.Interface) bool { return overCard(i.Name) })
	return slices.DeleteFunc(slices.Clone(up), func(i net.Interface) bool {
		if cards {
			return !overCard(i.Name)
		}
		_, err := os.Stat(filepath.Join(sysNet, i.Name, "bridge"))
		return err == nil
	})
}

func overCard(name string) bool {
	dir := filepath.Join(sysNet, name)
	if _, err := os.Stat(filepath.Join(dir, "device")); err == nil {
		return true
	}
	entries, err := os.ReadDir(dir)
	return err == nil && slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		lower, ok := strings.CutPrefix(e.Name(), "lower_")
		return ok && overCard(lower)
	})
}

// placeAmong is the wanted address, or the first IPv4 address for none.
func placeAmong(all []net.Interface, want netip.Addr) (Place, bool) {
	for i := range all {
		addrs, err := all[i].Addrs()
		if err != nil {
			continue
		}
		for _, a := range addrs {
			p, err := netip.ParsePrefix(a.String())
			if err == nil && p.Addr().Is4() && (!want.IsValid() || p.Addr() == want) {
				return Place{Interface: all[i].Name, Addr: p}, true
			}
		}
	}
	return Place{}, false
}
