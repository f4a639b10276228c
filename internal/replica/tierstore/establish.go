package tierstore

import (
	"context"
	"errors"
	"slices"
	"time"
	"uuid"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
)

// drawnID is the last id that this process has chosen.
type drawnID struct {
	id         string
	supersedes bool // etcd had another one
}

// establish records which nodes have read the marker. If none reads it and no data depends on it, the
// controller's own store becomes the cluster's.
func (s *Service) establish(ctx context.Context, v *cluster.View) (_ time.Duration, err error) {
	defer func() { // a store that is in use has its own findings
		jobs.StoreSetup.Report(s.opts.Board, nil, jobs.Failure{Err: err, While: func() bool { return s.controls() && !s.inUse(s.opts.Metadata.View()) }})
	}()
	ctx, cancel := context.WithTimeout(ctx, 2*markerTimeout)
	defer cancel()
	known := v.TieredStorage
	if known.ID != "" {
		readers := slices.DeleteFunc(v.NodeIDList(), func(id int32) bool { return v.Nodes[id].StoreID != known.ID })
		if len(readers) > 0 || len(known.Nodes) > 0 && inUse(v) {
			return idlePause, s.addReaders(ctx, v, readers...)
		}
	}
	err = s.check(ctx, known.ID)
	switch m, answered := errors.AsType[*mismatch](err); {
	case err == nil:
		return idlePause, s.addReaders(ctx, v, s.opts.Self)
	case !answered || !mayEstablish(v, m):
		return 0, err
	case m.missing:
		return retryMin, s.create(ctx, known)
	default:
		return 0, s.adopt(ctx, known, m.found)
	}
}

// mayEstablish reports whether a store without the expected marker may become the cluster's.
func mayEstablish(v *cluster.View, m *mismatch) bool {
	return m.found != "" && v.TieredStorage.ID == "" || (m.found != "" || m.missing) && !inUse(v)
}

// inUse reports whether the cluster may have objects in a store. If no node is known to have read the
// marker, only topics that were tiered under an earlier key count.
func inUse(v *cluster.View) bool {
	read := len(v.TieredStorage.Nodes) > 0
	for _, t := range v.Topics.All() {
		if t.TieringEpoch > 0 || read && v.IsTiered(t) {
			return true
		}
	}
	for _, t := range v.Deleted {
		if read && t.Tiered {
			return true
		}
	}
	return false
}

// usage caches inUse, which visits every topic.
type usage struct {
	view *cluster.View
	is   bool
}

func (s *Service) inUse(v *cluster.View) bool {
	last := s.usage.Load()
	if last == nil || v.Differs(last.view, cluster.Layout|cluster.TopicSettings) {
		last = &usage{v, inUse(v)}
		s.usage.Store(last)
	}
	return last.is
}

func (s *Service) addReaders(ctx context.Context, v *cluster.View, readers ...int32) error {
	next := v.TieredStorage
	if !slices.ContainsFunc(readers, func(id int32) bool { return !slices.Contains(next.Nodes, id) }) {
		return nil
	}
	retired := v.Retired()
	next.Nodes = append(slices.DeleteFunc(slices.Clone(next.Nodes), func(id int32) bool { return retired[id] }), readers...)
	slices.Sort(next.Nodes)
	next.Nodes = slices.Compact(next.Nodes)
	return s.record(ctx, next)
}

// adopt records the id of a marker that the store already has.
func (s *Service) adopt(ctx context.Context, known cluster.TieredStorage, id string) error {
	if known.ID != "" {
		if err := s.put(ctx, s.spareName(id), id); err != nil {
			return err
		}
	}
	return s.record(ctx, cluster.TieredStorage{ID: id, ModRevision: known.ModRevision})
}

// create writes a marker with a new id, or repeats this process's write that no node has read.
func (s *Service) create(ctx context.Context, known cluster.TieredStorage) error {
	if known.ID == "" || known.ID != s.drawn.id || len(known.Nodes) > 0 {
		s.drawn = drawnID{uuid.New().String(), known.ID != ""}
		if err := s.record(ctx, cluster.TieredStorage{ID: s.drawn.id, ModRevision: known.ModRevision}); err != nil {
			return err
		}
	}
	if s.drawn.supersedes {
		if err := s.put(ctx, s.spareName(s.drawn.id), s.drawn.id); err != nil {
			return err
		}
	}
	return s.put(ctx, s.markerName(), s.drawn.id)
}

// record writes the key, and waits until the view has it.
func (s *Service) record(ctx context.Context, next cluster.TieredStorage) error {
	rev, err := s.opts.Metadata.Fenced(s.leadership.Load().Token).PutTieredStorage(ctx, next)
	if err == nil {
		err = s.opts.Metadata.AwaitRevision(ctx, rev)
	}
	return err
}
