package cluster

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/storage/lineage"
)

// DiskMarks is the value of disks/<node>: the newest states of a node's data directories
// that it has published. It makes etcd a witness of rollbacks (internal/storage/lineage).
type DiskMarks struct {
	Marks []lineage.Claim `json:"marks"`
}

// decodeMarks reads a missing or invalid value as one without marks.
func decodeMarks(kv *mvccpb.KeyValue) []lineage.Claim {
	if kv == nil {
		return nil
	}
	d, err := decode(kv.Value, func(*DiskMarks) error { return nil })
	if err != nil {
		return nil
	}
	return d.Marks
}

// ExchangeDiskMarks passes a node's published marks to next, and publishes the mark that
// it returns, if any. next is called again if the key changes meanwhile.
// Errors: ErrFrozen, ErrUnavailable.
func (s *Store) ExchangeDiskMarks(ctx context.Context, node int32, next func(published []lineage.Claim) (lineage.Claim, bool)) error {
	err := s.swap(ctx, s.keys.Disk(node), nil, func(kv *mvccpb.KeyValue, _ result) ([]byte, error) {
		marks := decodeMarks(kv)
		mark, ok := next(marks)
		if !ok {
			return nil, errUnchanged
		}
		return Encode(DiskMarks{Marks: lineage.Updated(marks, mark)})
	})
	if err != nil && !errors.Is(err, errUnchanged) {
		return fmt.Errorf("publish the disk state of node %d: %w", node, err)
	}
	return nil
}

// NextReplicaID reads the lowest replica id that was never assigned from etcd itself, not
// from the view, and returns etcd's revision with it. Errors: ErrFrozen, ErrUnavailable.
func (s *Store) NextReplicaID(ctx context.Context) (next, revision int64, err error) {
	cur, err := s.get(ctx, clientv3.OpGet(s.keys.ReplicaIDs()))
	if err != nil {
		return 0, 0, fmt.Errorf("read %s: %w", s.keys.ReplicaIDs(), err)
	}
	c, err := s.decodeCounter(s.keys.ReplicaIDs(), cur.first(0), 0)
	return c.Next, cur.revision, err
}
