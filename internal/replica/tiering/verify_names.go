package tiering

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// Unnamed reports the objects of a topic, or with "" of all topics, that no partition's state names. It
// leaves out partitions whose state is unavailable, and deleted topics.
func (v *Verifier) Unnamed(ctx context.Context, topicID string, report func(object string, bytes int64) error) error {
	store, root := v.catalog.store, v.catalog.clusterID+"/"
	if store == nil {
		return nil
	}
	prefix := root
	if topicID != "" {
		prefix = TopicPrefix(v.catalog.clusterID, topicID)
	}
	var (
		p    *inventory
		skip bool   // the rest of p
		done string // a repeated listing continues after this object
	)
	visit := func(object string, bytes int64) error {
		parts := strings.Split(strings.TrimPrefix(object, root), "/")
		if len(parts) == 1 || parts[0] == SignsDir {
			return nil // the marker, or a sign
		}
		index, err := strconv.ParseInt(parts[1], 10, 32)
		name, ok := remote.ParseName(parts[len(parts)-1])
		if err != nil || !ok || len(parts) != 3 {
			return report(object, bytes)
		}
		if p == nil || p.topicID != parts[0] || p.index != int32(index) {
			p = v.inventory(parts[0], int32(index))
			skip = p.refresh(ctx) != nil
		}
		if skip {
			return nil
		}
		if leaked, err := p.leaked(ctx, object, name); err != nil || !leaked {
			return err
		}
		return report(object, bytes)
	}
	list := func() error {
		return store.List(ctx, prefix, func(object string, bytes int64) error {
			if object <= done {
				return nil
			}
			if err := visit(object, bytes); err != nil {
				p = nil
				return err
			}
			done = object
			return v.Progress(ctx, 0, 0)
		})
	}
	if id := cmp.Or(v.outageOf, v.identity.ID()); id != "" {
		if err := v.checkStore(ctx, id); err != nil {
			return err
		}
	}
	return retry(ctx, list)
}

// leaked reports whether a listed object is unnamed. Its upload was announced before it was written, and
// is forgotten only after its deletion. So the state is fetched after the listing, and the object is
// looked up once more after that.
func (p *inventory) leaked(ctx context.Context, object string, n remote.Name) (bool, error) {
	named, err := p.names(ctx, n)
	if err == nil && !named {
		named, err = p.namesNow(ctx, n)
	}
	if err != nil || named {
		return false, err
	}
	if err = p.objects.store.ReadRange(ctx, object, make([]byte, 1), 0); err != nil && !isLost(err) {
		return false, err
	}
	return !errors.Is(err, fs.ErrNotExist), nil
}

func (p *inventory) namesNow(ctx context.Context, n remote.Name) (bool, error) {
	if err := p.refresh(ctx); err != nil {
		return false, err
	}
	return p.names(ctx, n)
}

// names reports whether the state names an upload. A run whose list is lost may name any in its range.
func (p *inventory) names(ctx context.Context, n remote.Name) (bool, error) {
	if p.state.Unfinished(n) {
		return true, nil
	}
	runs := from(p.state.Runs, n.Base)
	if len(runs) == 0 {
		return false, nil
	}
	if runs[0] != p.listedRun {
		var l *runList
		err := retry(ctx, func() (err error) {
			l, err = p.objects.recorded(ctx, runs[0])
			return err
		})
		if err != nil {
			return false, err
		}
		p.listedRun, p.listed = runs[0], l.withGaps()
	}
	seg := from(p.listed, n.Base)[0]
	return seg.IsGap() || seg.Name == n, nil
}
