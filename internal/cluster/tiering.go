package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const keyTieredStorage = "tiered-storage"

// TieredStorage is the key of the cluster's TieredStorage.
func (k Keys) TieredStorage() string { return k.base + keyTieredStorage }

// TieredStorage identifies the cluster's object store. It is zero if the cluster never had one.
type TieredStorage struct {
	ID string `json:"id"` // in the store's marker object
	// Nodes have read that marker at some time. They are sorted.
	Nodes []int32 `json:"nodes,omitempty"`

	ModRevision int64 `json:"-"`
}

func decodeTieredStorage(it item) (TieredStorage, error) {
	return decode(it.value, func(s *TieredStorage) error {
		if s.ModRevision = it.modRevision; s.ID == "" {
			return errors.New("no id")
		}
		return nil
	})
}

// PutTieredStorage replaces the value at s.ModRevision, and returns the new revision. Its errors are those of Apply.
func (f *Fenced) PutTieredStorage(ctx context.Context, s TieredStorage) (int64, error) {
	var b batch
	if err := b.put(f.s.keys.TieredStorage(), s.ModRevision, s); err != nil {
		return 0, err
	}
	return f.commit(ctx, b, 0)
}

// ErrStorePending has the Node.StoreError of a node that has met no failure so far.
var ErrStorePending = errors.New("the store's marker has not been read yet")

// TieringLevel fails if the cluster's feature level has no tiered storage.
func (v *View) TieringLevel() error {
	if v.Level.Level < featurelevel.Tiering {
		return fmt.Errorf("tiered storage needs feature level %d, and the cluster is at %d: run raftsman cluster level --raise", featurelevel.Tiering, v.Level.Level)
	}
	return nil
}

// StoreShared fails unless each node that runs or holds replicas has read the store's marker at some time.
func (v *View) StoreShared() error { return v.checkStoreReaders(false) }

// StoreAgreed is StoreShared, and also requires that all running nodes still read the marker.
func (v *View) StoreAgreed() error { return v.checkStoreReaders(true) }

// checkStoreReaders returns an ErrStorePending only if nothing else is wrong.
func (v *View) checkStoreReaders(current bool) (pending error) {
	members := v.Holders()
	for id := range v.Nodes {
		members[id] = true
	}
	if len(v.TieredStorage.Nodes) == 0 {
		pending = ErrStorePending
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		switch n, up := v.Nodes[id]; {
		case slices.Contains(v.TieredStorage.Nodes, id) && (!current || !up || n.StoreID == v.TieredStorage.ID):
		case v.Wishes[id].State == WishDecommissioned:
		case !up:
			return fmt.Errorf("node %d is down and has never read the store: start it with --tiered-storage, or decommission it", id)
		case n.StoreID != "" || n.StoreError == ErrStorePending.Error():
			pending = fmt.Errorf("node %d: %w; try again", id, ErrStorePending)
		case n.StoreError == "":
			return fmt.Errorf("node %d has no tiered storage: start every node with the same --tiered-storage", id)
		default:
			return fmt.Errorf("node %d: %s", id, n.StoreError)
		}
	}
	return pending
}

// IsTiered reports whether a topic has remote.storage.enable=true in effect. In a cluster without a
// store, an earlier version or etcdctl may have set it.
func (v *View) IsTiered(t Topic) bool { return v.TieredStorage.ID != "" && config.Tiered(t.Config) }

// WasTiered reports whether the store may hold objects of a topic.
func (v *View) WasTiered(t Topic) bool { return t.TieringEpoch > 0 || v.IsTiered(t) }

// TieringEpoch returns the Topic.TieringEpoch that goes with a topic's next configuration.
func (v *View) TieringEpoch(t Topic, next map[string]string) int32 {
	if config.Tiered(t.Config) != config.Tiered(next) && (len(v.TieredStorage.Nodes) > 0 || t.TieringEpoch > 0) {
		return t.TieringEpoch + 1
	}
	return t.TieringEpoch
}

// dormantTiered returns the topics whose remote.storage.enable=true has no effect at the cluster's level.
func (v *View) dormantTiered() []string {
	if v.TieringLevel() == nil {
		return nil
	}
	return slices.DeleteFunc(v.TopicNames(), func(name string) bool { return !config.Tiered(v.Topics.Get(name).Config) })
}
