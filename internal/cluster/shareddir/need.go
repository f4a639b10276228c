package shareddir

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/datadir"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

type subdirectory struct {
	path string
	used bool
	node int32 // 0 if it is unused, or its identity is unreadable
}

// list returns the subdirectories in the order of their names.
func (d Dir) list() ([]subdirectory, error) {
	names, err := d.FS.List(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []subdirectory
	for _, name := range names {
		path := vfs.Join(d.Path, name)
		info, err := d.FS.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			continue
		}
		id, used, err := datadir.Owner(d.FS, path) // the node that takes it reports the error
		all = append(all, subdirectory{path: path, used: used || err != nil, node: id.NodeID})
	}
	return all, nil
}

// newestView returns the latest metadata that any of the nodes has saved, or an empty view. A node
// that was decommissioned while it was down does not know that itself.
func (d Dir) newestView(all []subdirectory) *cluster.View {
	newest := &cluster.View{Meta: new(cluster.Meta)}
	for _, s := range all {
		v, err := cluster.SavedView(d.FS, s.path)
		if err != nil || v.Meta == nil {
			continue
		}
		order := cmp.Or(cmp.Compare(v.Meta.Epoch, newest.Meta.Epoch), cmp.Compare(v.Revision, newest.Revision))
		if order > 0 {
			newest = v
		}
	}
	return newest
}

// need is how much the cluster needs a subdirectory's node.
type need int

const (
	retired need = iota // decommissioned, and without replicas
	unused
	withoutReplicas
	withReplicas
)

// needs returns the need of each subdirectory, by its path.
func needs(all []subdirectory, v *cluster.View) map[string]need {
	holders := v.Holders()
	result := make(map[string]need)
	for _, s := range all {
		switch {
		case !s.used:
			result[s.path] = unused
		case holders[s.node]:
			result[s.path] = withReplicas
		case v.Wishes[s.node].State == cluster.WishDecommissioned:
			result[s.path] = retired
		default:
			result[s.path] = withoutReplicas
		}
	}
	return result
}

// byNeed returns the subdirectories that are not retired, the most needed first.
func byNeed(all []subdirectory, v *cluster.View) []subdirectory {
	needOf := needs(all, v)
	wanted := slices.DeleteFunc(slices.Clone(all), func(s subdirectory) bool { return needOf[s.path] == retired })
	slices.SortStableFunc(wanted, func(a, b subdirectory) int { return cmp.Compare(needOf[b.path], needOf[a.path]) })
	return wanted
}
