package node

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// countSyncs makes a metric of every call of this node that waits for the disk
// (but for those of raft-boltdb, which opens its files itself).
func (n *Node) countSyncs() error {
	syncs := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "raftsman_disk_syncs_total",
		Help: "Calls that waited for the disk, by system call and by part of the data directory: wal, manifests, partitions, other.",
	}, []string{"call", "part"})
	if err := n.metrics.Register(syncs); err != nil {
		return err
	}
	root, walDir := n.cfg.DataDir, n.cfg.WALDir
	logFiles := filepath.Clean(cmp.Or(walDir, filepath.Join(root, "wal"))) + string(filepath.Separator)
	commits := syncs.WithLabelValues(vfs.CallFile, "wal")
	counted := vfs.NewCounted(n.cfg.FS, func(call, name string) {
		if call == vfs.CallFile && strings.HasPrefix(name, logFiles) { // producers wait for these
			commits.Inc()
			return
		}
		syncs.WithLabelValues(call, partOf(root, walDir, name)).Inc()
	})
	n.files = vfs.NewWatched(counted, datadir.IsLogFile, datadir.IsWALFile)
	n.cfg.FS = n.files
	watch := &fileWatch{files: counted, log: n.log}
	n.cfg.board.Watch(watch.problems)
	return nil
}

// partOf names the part of the data directory that a file is in.
func partOf(root, walDir, name string) string {
	if walDir != "" && within(walDir, name) {
		return "wal"
	}
	rel, err := filepath.Rel(root, name)
	if err != nil {
		return "other"
	}
	switch first, _, _ := strings.Cut(filepath.ToSlash(rel), "/"); first {
	case "wal", "manifests", "partitions":
		return first
	}
	return "other"
}

// registry remembers the metrics that were registered through it.
type registry struct {
	prometheus.Registerer
	all []prometheus.Collector // parts are built one after the other
}

// Register implements prometheus.Registerer.
func (r *registry) Register(c prometheus.Collector) error {
	err := r.Registerer.Register(c)
	if err == nil {
		r.all = append(r.all, c)
	}
	return err
}

func (r *registry) unregisterAll() error {
	for _, c := range r.all {
		r.Unregister(c)
	}
	return nil
}
