package cluster

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/pkg/election"
)

// Fenced writes as the winner. Every transaction compares the election key's
// create revision: etcd refuses it once another node may have won.
type Fenced struct {
	s     *Store
	token election.Token
	// unsized has the revisions of new topics whose history lacks their size too, so that it is read only once.
	unsized map[string]int64
}

// Fenced returns the writer of the leadership that the token proves.
func (s *Store) Fenced(token election.Token) *Fenced { return &Fenced{s, token, map[string]int64{}} }

// batch is one transaction in the making.
type batch struct {
	limit   txnSize
	cmps    []clientv3.Cmp
	ops     []clientv3.Op
	bytes   int
	topics  map[string]*Topic // with partitions that are placed, or that get more replicas
	written map[string]Topic  // by the plan's earlier transactions
	maxID   uint64            // highest new replica id, 0: none
}

// Apply writes changes in order, in as few transactions as etcd allows; what
// belongs to one partition is in one. New replica ids are reserved in the
// transaction that uses them. It returns the revision of the last transaction
// that succeeded (0: none), and an error as soon as one does not:
// *FencedError (ErrFenced), ErrConflict when the view was old, ErrFrozen,
// ErrUnavailable. Blocked changes are skipped.
func (f *Fenced) Apply(ctx context.Context, changes []Change) (rev int64, err error) {
	var counter int64 // mod revision of replica-ids, as this call has left it
	known := false
	var reserved uint64           // highest replica id that this call has reserved
	written := map[string]Topic{} // as this call has left them
	for len(changes) > 0 {
		b := batch{limit: f.s.limits.current(), topics: map[string]*Topic{}, written: written}
		n := 0
		for _, c := range changes {
			if c.NewIDs > 0 && !known {
				counter, known = c.CounterRevision, true
			}
			full, err := f.add(&b, c)
			if err != nil {
				return rev, err
			}
			if full {
				break
			}
			n++
		}
		if len(b.ops) == 0 && len(b.topics) == 0 {
			changes = changes[n:]
			continue
		}
		if err := f.putTopics(&b); err != nil {
			return rev, err
		}
		if b.maxID > 0 { // changes are not ordered by their ids, and the counter must never fall
			b.maxID = max(b.maxID, reserved)
		}
		done, err := f.commit(ctx, b, counter)
		if n > 1 && f.s.limits.shrink(b.limit, err) {
			continue
		} else if err != nil {
			return rev, err
		}
		rev, changes = done, changes[n:]
		for name, t := range b.topics {
			t.ModRevision = done
			written[name] = *t
		}
		if b.maxID > 0 {
			counter, reserved = done, b.maxID
		}
	}
	return rev, nil
}

// Probe is a transaction of this leadership that changes nothing: it returns nil
// while the leadership stands in etcd, and a *FencedError once another node may
// have won.
func (f *Fenced) Probe(ctx context.Context) error {
	_, err := f.commit(ctx, batch{}, 0)
	return err
}

// add puts a change into the batch, or says that it is full.
func (f *Fenced) add(b *batch, c Change) (full bool, err error) {
	// Beside the batch's own, and its topics: meta, the token and the counter; and
	// this change's key and topic.
	more := len(b.topics) + 5 + len(c.Sources)
	if len(b.ops)+len(b.topics) > 0 && (max(len(b.cmps), len(b.ops))+more > b.limit.ops || b.bytes > b.limit.bytes) {
		return true, nil
	}
	if p := c.Placement(); p != nil {
		if err := p.check(); err != nil {
			return false, fmt.Errorf("BUG: %s: %w", c, err)
		}
		if p.Fence = f.token.CreateRevision; c.NewIDs > 0 {
			b.maxID = max(b.maxID, p.maxID())
		}
	}
	keys := f.s.keys
	switch c.Kind {
	case Blocked:
		return false, nil
	case Forget:
		b.delete(keys.Deleted(c.TopicID), c.Revision)
	case Retire:
		topic, tombstoneID, _ := c.RaftGroup.ID.Encode()
		b.expect(keys.RaftGroup(c.RaftGroup.ID), c.Revision)
		return false, b.put(keys.Deleted(tombstoneID), 0, Tombstone{Topic: topic, Deleted: f.s.now()})
	case RemoveShard:
		b.delete(keys.RaftGroup(c.RaftGroup.ID), c.Revision)
	case Remove:
		b.delete(keys.Assignment(c.TP), c.Revision)
	case WriteOp:
		return false, b.put(keys.Op(c.OpID), c.Revision, c.Op)
	case ForgetOp:
		b.delete(keys.Op(c.OpID), c.Revision)
	case WriteWish:
		return false, b.put(keys.Wish(c.Node), c.Revision, c.Wish)
	case Raise:
		b.cmps = append(b.cmps, clientv3.Compare(clientv3.CreateRevision(keys.base+"nodes/"), "<", c.NodesRevision+1).WithPrefix())
		if err := b.raised(keys, c.Level); err != nil {
			return false, err
		}
		return false, b.put(keys.Level(), c.Revision, c.Level)
	case DropWish:
		b.delete(keys.Wish(c.Node), c.Revision)
	case Enlarge:
		b.topic(c).ReplicationFactor = c.Topic.ReplicationFactor
		b.topic(c).Provisional = c.Topic.Provisional
	case Place, Follow:
		if c.Kind == Place {
			b.place(c)
		}
		return false, b.put(keys.Assignment(c.TP), c.Revision, c.Assignment)
	case PlaceShard, Replace:
		for _, source := range c.Sources {
			b.expect(keys.RaftGroup(source.ID), source.ModRevision)
		}
		return false, b.put(keys.RaftGroup(c.RaftGroup.ID), c.Revision, c.RaftGroup)
	default:
		return false, fmt.Errorf("BUG: change of kind %d", c.Kind)
	}
	return false, nil
}

// put writes a value over the revision that it was decided on.
func (b *batch) put(key string, rev int64, v any) error {
	value, err := Encode(v)
	if err != nil {
		return err
	}
	b.expect(key, rev)
	b.ops = append(b.ops, clientv3.OpPut(key, string(value)))
	b.bytes += len(value)
	return nil
}

// delete deletes a key, provided that it is still at a revision.
func (b *batch) delete(key string, rev int64) {
	b.expect(key, rev)
	b.ops = append(b.ops, clientv3.OpDelete(key))
}

func (b *batch) expect(key string, rev int64) {
	b.cmps = append(b.cmps, clientv3.Compare(clientv3.ModRevision(key), "=", rev))
}

func (f *Fenced) commit(ctx context.Context, b batch, counter int64) (int64, error) {
	s := f.s
	cmps := append(b.cmps, f.token.Compare())
	ops := b.ops
	if b.maxID > 0 {
		value, err := Encode(Counter{Next: int64(b.maxID) + 1})
		if err != nil {
			return 0, err
		}
		cmps = append(cmps, clientv3.Compare(clientv3.ModRevision(s.keys.ReplicaIDs()), "=", counter))
		ops = append(ops, clientv3.OpPut(s.keys.ReplicaIDs(), string(value)))
	}
	res, err := s.txn(ctx, cmps, ops, []clientv3.Op{
		clientv3.OpGet(f.token.Key),
		clientv3.OpGet(s.keys.Election()+"/", clientv3.WithFirstCreate()...),
	})
	if err != nil {
		return 0, fmt.Errorf("write %d changes as the controller: %w", len(b.ops), err)
	}
	if res.ok {
		return res.revision, nil
	}
	if own := res.first(0); own != nil && own.CreateRevision == f.token.CreateRevision {
		return 0, fmt.Errorf("write %d changes as the controller: %w", len(b.ops), ErrConflict)
	}
	fenced := &FencedError{Token: f.token}
	if kv := res.first(1); kv != nil {
		w, err := decode(kv.Value, func(*Candidate) error { return nil })
		if err != nil {
			w = Candidate{}
		}
		w.Key, w.Lease, w.CreateRevision = string(kv.Key), kv.Lease, kv.CreateRevision
		fenced.Winner = &w
	}
	return 0, fenced
}
