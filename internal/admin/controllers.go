package admin

import (
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
)

// controllers are the latest terms of winners that the node has seen. The zero value
// is ready.
type controllers struct {
	mu     sync.Mutex
	looked bool // a view that etcd has given was there already
	terms  []dashboard.Win
}

const winnersKept = 20

// note looks at a view.
func (w *controllers) note(v *cluster.View, now time.Time) {
	if v.Source != cluster.SourceEtcd {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	first := !w.looked
	w.looked = true
	if v.Winner == nil || len(w.terms) > 0 && w.terms[len(w.terms)-1].Revision == v.Winner.CreateRevision {
		return
	}
	w.terms = append(w.terms, dashboard.Win{
		Node: v.Winner.Node, Revision: v.Winner.CreateRevision, Seen: now.UTC().Truncate(time.Millisecond), Before: first,
	})
	w.terms = w.terms[max(0, len(w.terms)-winnersKept):]
}

func (w *controllers) seen() []dashboard.Win {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.terms)
}
