package shareddir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// ownName matches the names that claimNew and deploy/copy-volumes.sh give. Any other subdirectory, such as an
// operator's copy of a node or lost+found, is left alone.
var ownName = regexp.MustCompile(`^(node-)?[1-9][0-9]*$`)

type subdirectory struct {
	path string
	used bool
	node int32 // 0 if it is unused, or its identity is unreadable
}

// list returns the subdirectories that match ownName, in the order of their names.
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
		if !ownName.MatchString(name) {
			continue
		}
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

// refuseCopies fails if two subdirectories hold the same node, because only the operator knows which is current.
func refuseCopies(all []subdirectory) error {
	pathOf := make(map[int32]string)
	for _, s := range all {
		other, found := pathOf[s.node]
		if found && s.node != 0 {
			return fmt.Errorf("--data-dir-shared: %s and %s both hold node %d: add .bak to the name of the outdated one", other, s.path, s.node)
		}
		pathOf[s.node] = s.path
	}
	return nil
}

// nodeAt returns the node that was the last to start with a peer address, or 0. The nodes' saved addresses
// cover those that the view lacks, because their registrations had ended or etcd was down.
func (d Dir) nodeAt(peer string, all []subdirectory, v *cluster.View) int32 {
	known := slices.Collect(maps.Values(v.Nodes))
	for _, s := range all {
		known = append(known, peers.Saved(d.FS, s.path)...)
	}
	var last cluster.Node
	for _, n := range known {
		if n.Peer == peer && !n.Started.Before(last.Started) {
			last = n
		}
	}
	return last.Node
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

// byNeed returns the subdirectories that are not retired, the most needed first. The preferred node
// precedes its equals.
func byNeed(all []subdirectory, v *cluster.View, preferred int32) []subdirectory {
	needOf := needs(all, v)
	wanted := slices.DeleteFunc(slices.Clone(all), func(s subdirectory) bool { return needOf[s.path] == retired })
	preference := func(s subdirectory) int {
		if s.node == preferred && preferred != 0 {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(wanted, func(a, b subdirectory) int {
		return cmp.Or(cmp.Compare(needOf[b.path], needOf[a.path]), cmp.Compare(preference(b), preference(a)))
	})
	return wanted
}
