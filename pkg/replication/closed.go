package replication

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// ClosedManifest returns the newest snapshot of a closed replica, or nil if it has none.
func (h *Host) ClosedManifest(replica uint64) ([]byte, error) {
	snapshots := h.manifests.Group(replica)
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return nil, err
	}
	_, r, err := snapshots.Open(list[0].ID)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// ScanClosed visits the commands in the log of a closed replica, committed or not. The replica
// cannot be opened meanwhile.
func (h *Host) ScanClosed(replica uint64, visit func(*raft.Log)) (err error) {
	if err := h.reserve(replica); err != nil {
		return err
	}
	defer h.remove(replica)
	if file := h.LogFile(replica); file != "" {
		if _, err := h.cfg.FS.Stat(file); err != nil {
			return err // openStore would create the file, and so hide its loss
		}
	}
	st, err := h.openStore(replica)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	first, err := st.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := st.LastIndex()
	if err != nil {
		return err
	}
	for index := first; index <= last; index++ {
		l := new(raft.Log)
		if err := st.GetLog(index, l); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("read entry %d: %w", index, err)
		} else if err == nil && l.Type == raft.LogCommand {
			visit(l)
		}
	}
	return nil
}
