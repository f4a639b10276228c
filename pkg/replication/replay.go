package replication

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/hashicorp/raft"
)

// Replay reads a closed replica without changing its state. It passes the newest manifest, if there
// is one, to restore, and then each later command to apply, committed or not.
func (h *Host) Replay(replica uint64, restore func(manifest []byte) error, apply func(*raft.Log) error) error {
	return h.withStore("replay", replica, func(st store) error {
		end, err := h.readNewest(replica, restore)
		if err != nil {
			return err
		}
		if err := dropForeign(st, end); err != nil {
			return err
		}
		last, err := st.LastIndex()
		for index := end.index + 1; index <= last && err == nil; index++ {
			l := new(raft.Log)
			if err = st.GetLog(index, l); err == nil && l.Type == raft.LogCommand {
				err = apply(l)
			}
		}
		return err
	})
}

// readNewest passes a replica's newest manifest to use, and returns its position. That is zero if
// there is none.
func (h *Host) readNewest(replica uint64, use func(manifest []byte) error) (position, error) {
	snapshots := h.manifests.Group(replica)
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return position{}, err
	}
	meta, r, err := snapshots.Open(list[0].ID)
	if err != nil {
		return position{}, err
	}
	manifest, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err == nil {
		err = use(manifest)
	}
	return position{meta.Index, meta.Term}, err
}

// withStore opens a closed replica's store for the duration of use.
func (h *Host) withStore(action string, replica uint64, use func(store) error) error {
	err := h.reserve(replica)
	if err == nil {
		defer h.remove(replica)
		var st store
		if st, err = h.openStore(replica); err == nil {
			err = errors.Join(use(st), st.Close())
		}
	}
	if err != nil {
		return fmt.Errorf("%s replica %d: %w", action, replica, err)
	}
	return nil
}

// LogAfter yields the entries after an index that the log still has, committed or not. They are read only.
func (g *Group) LogAfter(index uint64) iter.Seq[*raft.Log] {
	return func(yield func(*raft.Log) bool) {
		for next, last := index+1, g.raft.LastIndex(); next <= last; next++ {
			if l := new(raft.Log); g.store.GetLog(next, l) == nil && !yield(l) {
				return
			}
		}
	}
}
