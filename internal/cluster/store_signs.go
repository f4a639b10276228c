package cluster

import (
	"context"
	"errors"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyStoreSigns = "store-signs"
	// KeyStoreClaim is the key, below the cluster's prefix, with which an operator declares that no other
	// cluster uses the store. Its value is the token of the sign that the decision is about.
	KeyStoreClaim = "store-claim"
)

// A StoreSign identifies an object by which a cluster shows that it uses its store.
type StoreSign struct {
	Number int64  `json:"number"` // above those of all signs that the cluster had seen
	Token  string `json:"token"`  // random
}

// StoreSigns tells a cluster's own signs from those of its clones. Package tierstore has the rules.
type StoreSigns struct {
	// Own are the cluster's latest signs, oldest first. No sign with a number up to Floor is foreign.
	Own   []StoreSign `json:"own"`
	Floor int64       `json:"floor,omitempty"`
	// Object is the name of the newest sign in the store. It is empty until a write has succeeded.
	Object string `json:"object,omitempty"`
	// Node made the last successful write, from the HTTP address Address to the store at Location.
	Node     int32  `json:"node,omitempty"`
	Address  string `json:"address,omitempty"`
	Location string `json:"location,omitempty"`
	// Full allows deletions without the newest sign, for which the store has no room.
	Full bool `json:"full,omitempty"`
	// Foreign is the token of another cluster's sign, until an operator claims the store. It then becomes Claimed.
	Foreign       string `json:"foreign,omitempty"`
	ForeignWriter string `json:"foreign_writer,omitempty"` // that sign's text
	Claimed       string `json:"claimed,omitempty"`

	ModRevision int64 `json:"-"`
}

// Newest returns the last of Own, or zero.
func (s StoreSigns) Newest() StoreSign {
	if len(s.Own) == 0 {
		return StoreSign{}
	}
	return s.Own[len(s.Own)-1]
}

func decodeStoreSigns(it item) (StoreSigns, error) {
	return decode(it.value, func(s *StoreSigns) error {
		if s.ModRevision = it.modRevision; s.Newest().Token == "" {
			return errors.New("no sign")
		}
		return nil
	})
}

// decodeStoreClaim accepts plain text and a JSON string.
func decodeStoreClaim(it item) (string, error) { return strings.Trim(string(it.value), "\" \r\n"), nil }

// PutStoreSigns replaces the value at signs.ModRevision, and waits until the view has the new one.
// Errors: ErrConflict, ErrFrozen, ErrUnavailable.
func (s *Store) PutStoreSigns(ctx context.Context, signs StoreSigns) error {
	value, err := Encode(signs)
	if err != nil {
		return err
	}
	key := s.keys.base + keyStoreSigns
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", signs.ModRevision)
	res, err := s.txn(ctx, []clientv3.Cmp{unchanged}, []clientv3.Op{clientv3.OpPut(key, string(value))}, nil)
	if err != nil {
		return err
	} else if !res.ok {
		return ErrConflict
	}
	return s.AwaitRevision(ctx, res.revision)
}
