package etcdclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// endpointsFile has the endpoints that DNS or etcd named last. A node starts with them while
	// DNS is away, or after all of its configured members were replaced.
	endpointsFile    = "etcd-endpoints.json"
	maxEndpointsFile = 1 << 20

	lookupTimeout = 30 * time.Second
	lookupPause   = 5 * time.Second
)

// namedEndpoints is endpointsFile.
type namedEndpoints struct {
	Domain    string   `json:"domain"` // see source
	Endpoints []string `json:"endpoints"`
}

// lookUpEtcd returns the endpoints that a domain's SRV records name, as etcdctl does.
// (Its own function for that can't be interrupted.)
func lookUpEtcd(ctx context.Context, domain string) (endpoints []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	services := []string{"etcd-client-ssl", "etcd-client"}
	records, errs := make([][]*net.SRV, len(services)), make([]error, len(services))
	var asking sync.WaitGroup
	for i, service := range services { // at once: DNS may be slow
		asking.Go(func() { _, records[i], errs[i] = net.DefaultResolver.LookupSRV(ctx, service, "tcp", domain) })
	}
	asking.Wait()
	for i, scheme := range []string{"https://", "http://"} {
		for _, r := range records[i] {
			endpoints = append(endpoints, scheme+net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("look up --etcd-discovery-srv %s in DNS: %w", domain, errors.Join(errs...))
	}
	return endpoints, nil
}

// findEtcd looks etcd up. While that fails, those count that were found last; current
// is false then.
func (c *Client) findEtcd(ctx context.Context) (endpoints []string, current bool, err error) {
	domain := c.opts.DiscoverySRV
	kept, keptErr := c.keptEndpoints()
	found, err := lookUpEtcd(ctx, domain)
	switch {
	case err == nil:
		c.keepEndpoints(kept, found)
		return found, true, nil
	case len(kept) == 0:
		return nil, false, errors.Join(err, keptErr)
	}
	c.opts.Logger.Warn("cannot look up etcd in DNS; using the last known endpoints", "endpoints", kept, "err", err)
	return kept, false, nil
}

// findEtcdLater looks etcd up until DNS answers, after a start without it.
func (c *Client) findEtcdLater(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookupPause):
		}
		found, err := lookUpEtcd(ctx, c.opts.DiscoverySRV)
		jobs.EtcdLookup.Note(c.opts.Board, nil, err)
		if err != nil {
			continue
		}
		c.opts.Logger.Info("etcd can be looked up in DNS again", "endpoints", found)
		kept := c.Client.Endpoints()
		c.Client.SetEndpoints(found...)
		c.keepEndpoints(kept, found)
		return
	}
}

// source is the setting from which the endpoints were found. Those of another setting are ignored.
func (c *Client) source() string {
	return cmp.Or(c.opts.DiscoverySRV, strings.Join(c.opts.Endpoints, ","))
}

func (c *Client) keptEndpoints() ([]string, error) {
	buf, err := vfs.ReadSealed(c.opts.FS, vfs.Join(c.opts.DataDir, endpointsFile), maxEndpointsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var file namedEndpoints
	if err == nil {
		err = json.Unmarshal(buf, &file)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", endpointsFile, err)
	}
	if file.Domain != c.source() {
		return nil, nil
	}
	return file.Endpoints, nil
}

// keepEndpoints writes down what was found, if it is not what is kept. DNS gives them in
// any order.
func (c *Client) keepEndpoints(kept, found []string) {
	if slices.Equal(slices.Sorted(slices.Values(kept)), slices.Sorted(slices.Values(found))) {
		return
	}
	buf, err := json.Marshal(namedEndpoints{c.source(), found})
	if err == nil {
		save := func() error { return vfs.WriteSealed(c.opts.FS, vfs.Join(c.opts.DataDir, endpointsFile), buf) }
		err = save()
		jobs.StateFile.Report(c.opts.Board, endpointsFile, jobs.Failure{Err: err, Retry: save})
	}
	if err != nil {
		c.opts.Logger.Warn("cannot save the etcd endpoints; the node may not find etcd at its next start", "err", err)
	}
}
