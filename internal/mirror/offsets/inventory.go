package offsets

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/coordinator"
)

// localGroup describes a group of this cluster from the viewpoint of one mirror.
type localGroup struct {
	Name      []byte             `json:"name"`
	Share     bool               `json:"share,omitempty"`
	Topics    map[string][]int32 `json:"topics,omitempty"`    // the mirror's partitions in which it has offsets
	Own       bool               `json:"own,omitempty"`       // a client here has set one of those
	Elsewhere bool               `json:"elsewhere,omitempty"` // it has offsets in other topics, or in promoted ones
}

// inventory is the response to a message with List: the groups of each coordinator that serves.
type inventory map[int32][]localGroup

var errUnlisted = errors.New("a group coordinator here is not ready; if this lasts, see raftsman cluster health")

// list returns the local groups by name. With an error, some are missing. It needs featurelevel.Switches.
func (s *Service) list(ctx context.Context, mirror string) (all map[string]localGroup, err error) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	leaders, responses := s.coordinators(), map[int32]inventory{}
	for _, node := range slices.Compact(slices.Sorted(slices.Values(leaders))) {
		if node == 0 {
			continue
		}
		wg.Go(func() {
			got, _ := s.inventoryAt(ctx, node, mirror) // after a failure, its coordinators count as not ready
			mu.Lock()
			defer mu.Unlock()
			responses[node] = got
		})
	}
	wg.Wait()
	all = map[string]localGroup{}
	for index, node := range leaders {
		groups, serves := responses[node][int32(index)]
		if !serves {
			err = errUnlisted
		}
		for _, g := range groups {
			all[string(g.Name)] = g
		}
	}
	return all, err
}

func (s *Service) inventory(ctx context.Context, msg message) inventory {
	r, all := round{name: msg.Mirror, view: s.opts.Store.View()}, inventory{}
	for index := range r.view.Topics.Get(coordinator.OffsetsTopic).Partitions {
		co := s.opts.Groups.Of(index)
		if co == nil {
			continue
		}
		positions, groups := co.Positions(ctx), map[string]localGroup{}
		if positions == nil {
			continue
		}
		for _, p := range positions {
			g, seen := groups[p.Group]
			if !seen {
				g = localGroup{Name: []byte(p.Group), Share: p.Share, Topics: map[string][]int32{}}
			}
			if r.mirrors(p.Topic) {
				g.Topics[p.Topic], g.Own = append(g.Topics[p.Topic], p.Partition), g.Own || !p.Replaceable
			} else {
				g.Elsewhere = true
			}
			groups[p.Group] = g
		}
		all[index] = slices.Collect(maps.Values(groups))
	}
	return all
}

// inventoryAt returns a mirror's inventory on a node, which may be this one.
func (s *Service) inventoryAt(ctx context.Context, node int32, mirror string) (inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	msg := message{Mirror: mirror, List: true}
	if node == s.opts.Self {
		return s.inventory(ctx, msg), nil
	}
	return listCall.Do(ctx, s.opts.Net, node, msg)
}
