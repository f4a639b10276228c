package deadletter

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const routeTimeout, warningInterval = 2 * time.Second, time.Minute

// A route says where the letters of an origin go. Topic is empty if the group has no dead-letter topic.
type route struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	MaxBytes  int    `json:"max_bytes"` // of a batch
	Copies    bool   `json:"copies"`    // the group asks for keys and values
	Denied    bool   `json:"denied"`    // but an author of its settings may not read them
}

func (r route) id() peers.PartitionID {
	return peers.PartitionID{TopicID: r.TopicID, Index: r.Partition}
}

// routeCall needs featurelevel.Queues.
var routeCall = peercall.JSONCall[routeRequest, routeResponse](peercall.KindLetterRoute)

// A routeRequest names the group and the partition that the letters come from.
type routeRequest struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// A routeResponse has a route or a problem, according to one node's metadata.
type routeResponse struct {
	Stamp  cluster.Stamp `json:"stamp"`
	Route  route         `json:"route"`
	Cause  string        `json:"cause,omitempty"`
	Remedy string        `json:"remedy,omitempty"`
}

// DeliverySettings returns the settings for package delivery. A node without etcd may have missed that a group
// got a dead-letter topic, so failed records wait until the Writer has asked the other nodes.
func (w *Writer) DeliverySettings(group string) share.Settings {
	connected := w.opts.Store.Connected() // first, because the view is current only from then on
	s := w.opts.Settings(group)
	if s.DeadLetterTopic == "" && !connected && w.asksPeers() {
		s.DeadLetterTopic = UnknownTopic
	}
	return s
}

func (w *Writer) asksPeers() bool { return w.opts.Store.View().Level.Level >= featurelevel.Queues }

// findRoute uses this node's metadata, or without etcd the newest among the reachable nodes. It then returns a
// route without a topic only if all of them have responded.
func (w *Writer) findRoute(ctx context.Context, o origin, connected bool) (route, error) {
	req := routeRequest{o.group, o.p.Topic(), o.p.Identity().Index}
	newest := w.ownRoute(ctx, req)
	var silent error
	if !connected && w.asksPeers() {
		newest, silent = w.newerRoute(ctx, req, newest)
	}
	switch {
	case newest.Cause != "":
		return route{}, problem{newest.Cause, newest.Remedy}
	case newest.Route.Topic == "" && silent != nil:
		return route{}, unknownTopic(o.group, silent)
	}
	return newest.Route, nil
}

// newerRoute asks the reachable nodes. Its result is valid even if some of them fail.
func (w *Writer) newerRoute(ctx context.Context, req routeRequest, newest routeResponse) (routeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, routeTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(w.opts.Peers.Peers(), func(node int32) bool { return !w.opts.Peers.Alive(node) })
	responses := make([]routeResponse, len(nodes))
	var calls errgroup.Group
	for i, node := range nodes {
		calls.Go(func() (err error) {
			responses[i], err = routeCall.Do(ctx, w.opts.Net, node, req)
			return err
		})
	}
	err := calls.Wait()
	for _, r := range responses {
		if newest.Stamp.Before(r.Stamp) {
			newest = r
		}
	}
	return newest, err
}

// handleRoute returns the route by this node's metadata, within routeTimeout.
func (w *Writer) handleRoute(_ int32, req routeRequest) (routeResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), routeTimeout)
	defer cancel()
	return w.ownRoute(ctx, req), nil
}

// ownRoute takes the settings and their authors from the same view.
func (w *Writer) ownRoute(ctx context.Context, req routeRequest) routeResponse {
	v := w.opts.Store.View()
	c, resp := v.GroupConfigs[req.Group], routeResponse{Stamp: v.Stamp()}
	var err error
	if s := w.opts.Replicas.Configs(v).ShareSettings(c.Config); s.DeadLetterTopic != "" {
		if resp.Route, err = w.resolve(ctx, v, s.DeadLetterTopic, req.Partition); err == nil && s.CopyRecords {
			resp.Route.Copies, resp.Route.Denied = true, !w.mayCopy(c, req)
		}
	} else if flaw := v.Broken[cluster.GroupConfigKey(req.Group)]; flaw != "" {
		err = unknownTopic(req.Group, errors.New(flaw))
	} else if err = c.CheckNames(); err != nil {
		err = unknownTopic(req.Group, err)
	}
	if p, _ := errors.AsType[problem](err); err != nil {
		resp.Cause, resp.Remedy = err.Error(), p.remedy
	}
	return resp
}

// mayCopy reports whether all who have directed a group's copies may read the topic that they come from.
func (w *Writer) mayCopy(c cluster.GroupConfig, req routeRequest) bool {
	for _, author := range slices.Compact(slices.Sorted(maps.Values(c.Authors))) {
		err := w.opts.Gate.Authorize(auth.CallerOfAuthor(author), "dead letter", auth.Read, auth.Topic(req.Topic))
		if err == nil {
			continue
		}
		if time.Since(time.UnixMilli(w.warned.Load())).Abs() >= warningInterval {
			w.warned.Store(time.Now().UnixMilli())
			w.opts.Logger.Warn("dead letters get no key and value, because the user who configured them may not read the topic", "group", req.Group, "err", err,
				"do", "grant the permission, or have an administrator set "+config.DeadLetterTopic+" and "+config.DeadLetterCopy+" again")
		}
		return false
	}
	return true
}
