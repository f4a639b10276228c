// Package guard keeps web pages from using a node's HTTP port through a visitor's browser.
//
// A page can call another site's address, which its browser reveals in Origin or
// Sec-Fetch-Site. Or it can have its own name resolve to the node (DNS rebinding), which shows
// only in Host.
package guard

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
)

// HeaderProgram marks a request as a program's. Pages can't set headers that begin with "Sec-".
const HeaderProgram = "Sec-Raftsman-Client"

// Refusal says why a request is refused, and what to do about it.
type Refusal struct{ Reason, Remedy string }

// Hosts reports whether a node may be called by a name, which is in lower case. Addresses and
// localhost always pass, also with a nil Hosts.
type Hosts func(name string) bool

// Named returns the Hosts of a node: its machine's name, the address that it advertises, and
// the allowed names, of which "*" is any.
func Named(allowed []string, advertised func() string) Hosts {
	hostname, _ := os.Hostname() // without one there is one name less
	return func(name string) bool {
		is := func(other string) bool { return other == "*" || strings.EqualFold(other, name) }
		return is(hostname) || is(hostOf(advertised())) || slices.ContainsFunc(allowed, is)
	}
}

// Check refuses a request to a name that the node does not have, unless it has HeaderProgram.
func (h Hosts) Check(r *http.Request) *Refusal {
	name := strings.TrimSuffix(strings.ToLower(hostOf(r.Host)), ".")
	if _, err := netip.ParseAddr(name); err == nil || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return nil
	}
	if name != "" && h != nil && h(name) || r.Header.Get(HeaderProgram) != "" {
		return nil
	}
	return &Refusal{fmt.Sprintf("this node is not known as %.100q", r.Host),
		"call it by its address or the name in its --http-advertise, or name the host with --http-allowed-hosts"}
}

// CrossSite refuses a request that a page of another origin has made.
func CrossSite(r *http.Request) *Refusal {
	if origin := r.Header.Get("Origin"); origin != "" {
		if u, err := url.Parse(origin); err == nil && u.Host != "" && strings.EqualFold(u.Host, r.Host) {
			return nil
		}
		return &Refusal{fmt.Sprintf("the request comes from a web page of another origin (Origin %.100q)", origin), "use raftsman, or curl"}
	}
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return &Refusal{fmt.Sprintf("the request comes from a web page of another origin (Sec-Fetch-Site %.20q)", site), "use raftsman, or curl"}
	}
	return nil
}

// Navigation reports whether a browser is following a link. The linking page can't read the response.
func Navigation(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Origin") == ""
}

// FromBrowser reports whether a request has any of the headers that browsers add.
func FromBrowser(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") || slices.ContainsFunc([]string{"Origin", "Referer", "Sec-Fetch-Site", "Accept-Language"},
		func(name string) bool { return r.Header.Get(name) != "" && r.Header.Get(name) != "*" })
}

// hostOf is an address without its port and brackets.
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
}
