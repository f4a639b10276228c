package replication

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Begin gives a closed replica of a new group its first state: a snapshot at index 1 with the given
// voters. All voters that begin must have equivalent manifests and the same term, which lies below
// all terms of the group. One that does not is opened without Initial, and is sent a snapshot.
//
// The manifest's files must be durable. Holds reports whether Begin has taken effect.
func (h *Host) Begin(replica uint64, voters []uint64, term uint64, manifest []byte) error {
	return h.BeginAbove(replica, voters, term, term, manifest)
}

// BeginAbove is Begin for a replica that campaigns only in terms above floor. Unlike the snapshot's term,
// floor may differ between the voters.
func (h *Host) BeginAbove(replica uint64, voters []uint64, term, floor uint64, manifest []byte) error {
	return h.withStore("begin", replica, func(st store) error {
		if h.Holds(replica) {
			return errors.New("it has a snapshot already")
		}
		reached, err := getUint64(st, keyCurrentTerm)
		if err != nil {
			return err
		}
		if err := st.SetUint64(keyCurrentTerm, max(term, floor, reached)); err != nil {
			return err
		}
		meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: 1, Term: term, ConfigurationIndex: 1}
		for _, id := range voters {
			meta.Configuration.Servers = append(meta.Configuration.Servers, alone(id).Servers...)
		}
		return h.recordedSnapshots(replica, st, new(snapshotEnd), nil).storeOwn(meta, manifest)
	})
}

// storeOwn stores a snapshot whose files are in their place.
func (s *recordedSnapshots) storeOwn(meta *raft.SnapshotMeta, manifest []byte) error {
	sink, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if r, ok := sink.(*recordedSink); ok {
		r.own = true
	}
	if _, err := sink.Write(manifest); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
