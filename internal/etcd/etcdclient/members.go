package etcdclient

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
)

const listEvery, listTimeout = 5 * time.Second, 3 * time.Second

// compareMembers keeps comparing the endpoints with the members of an external etcd. Without FollowMembers
// it asks etcd once, and then only while an endpoint is down. An endpoint counts as removed only if etcd
// has listed it before: behind a proxy or NAT, or by another name, it never does.
func (c *Client) compareMembers(ctx context.Context) {
	for pause, asked := time.Duration(0), false; pace.Sleep(ctx, pause) == nil; pause = listEvery {
		endpoints := c.Endpoints()
		var members, removed []string
		if c.opts.FollowMembers || !asked || len(c.reached()) < len(endpoints) {
			if members = c.listMembers(ctx); len(members) == 0 {
				continue // what is known stays
			}
			asked, c.listed = true, joinEndpoints(c.listed, members)
			stay := joinEndpoints(members, c.reached())
			removed = slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return hasEndpoint(stay, e) || !hasEndpoint(c.listed, e) })
		}
		if c.opts.FollowMembers {
			c.adopt(slices.DeleteFunc(endpoints, func(e string) bool { return slices.Contains(removed, e) }), members)
			continue
		}
		c.removed.Store(&removed)
		var f jobs.Failure
		if len(removed) > 0 {
			f.Err = fmt.Errorf("it has none at %s; its members are %s", strings.Join(removed, ", "), strings.Join(members, ","))
		}
		if len(endpoints)-len(removed) == 1 && len(members) > 1 {
			f.As = jobs.EtcdLastEndpoint
		}
		jobs.EtcdEndpoints.Report(c.opts.Board, nil, f)
	}
}

// listMembers returns the voters' client URLs, except those that would change whether the client uses TLS.
func (c *Client) listMembers(ctx context.Context) (urls []string) {
	ctx, cancel := dial.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := c.MemberList(ctx)
	if err != nil {
		return nil // the store reports an etcd that is away
	}
	for _, m := range list.Members {
		for _, url := range m.ClientURLs {
			if !m.IsLearner && strings.HasPrefix(url, c.scheme()) {
				urls = append(urls, url)
			}
		}
	}
	slices.Sort(urls)
	return urls
}

func (c *Client) scheme() string {
	if first := c.Endpoints()[0]; strings.HasPrefix(first, "https://") || !strings.Contains(first, "://") && c.opts.CACert+c.opts.Cert != "" {
		return "https://"
	}
	return "http://"
}

// adopt makes the client use the members beside the endpoints that stay.
func (c *Client) adopt(staying, members []string) {
	if next := joinEndpoints(staying, members); !slices.Equal(next, c.Endpoints()) {
		c.opts.Logger.Info("following etcd's members", "endpoints", next)
		c.SetEndpoints(next...)
		c.keepEndpoints(nil, next)
	}
}

func joinEndpoints(first, more []string) []string {
	all := slices.Clone(first)
	for _, e := range more {
		if !hasEndpoint(all, e) {
			all = append(all, e)
		}
	}
	return all
}

// hasEndpoint compares hosts and ports.
func hasEndpoint(endpoints []string, want string) bool {
	address := func(e string) string {
		if _, rest, ok := strings.Cut(e, "://"); ok {
			e = rest
		}
		return strings.ToLower(strings.Replace(strings.TrimSuffix(e, "/"), ".:", ":", 1)) // a name from DNS ends with a dot
	}
	return slices.ContainsFunc(endpoints, func(e string) bool { return address(e) == address(want) })
}

// reached returns the endpoints to which the client has a connection.
func (c *Client) reached() (endpoints []string) {
	p := c.policy.current.Load()
	if p == nil {
		return nil
	}
	given := c.Endpoints() // SetEndpoints takes p.mu under the client's lock
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, e := range given {
		if p.reachedLocked(i) {
			endpoints = append(endpoints, e)
		}
	}
	return endpoints
}

func (p *pool) reachedLocked(index int) bool {
	return slices.ContainsFunc(p.endpoints, func(e *endpoint) bool { return e.index == index && slices.ContainsFunc(e.members, isReady) })
}
