package cluster

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	// logoutSlack is how long a logout outlasts its token, because the nodes' clocks may differ.
	logoutSlack = time.Hour
	// maxLogouts bounds the keys that one user can create.
	maxLogouts = 100
	// prunedLogouts is how many obsolete logouts a new one deletes.
	prunedLogouts = 20
)

// LogOut withdraws the token with an id, and returns when this node's view has that.
func (s *Store) LogOut(ctx context.Context, id string, l auth.Logout, now time.Time) error {
	write := func(id string, keep bool) edit {
		key := s.keys.base + string(kindLogout) + id
		return edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) { return replace(key, kv, l, keep) }}
	}
	edits, own := []edit{write(id, true)}, 0
	for id, old := range s.View().logouts {
		if obsolete := now.Sub(old.Expires) > logoutSlack; obsolete && len(edits) <= prunedLogouts {
			edits = append(edits, write(id, false))
		} else if !obsolete && old.Principal == l.Principal {
			own++
		}
	}
	if own >= maxLogouts {
		return fmt.Errorf("%s already has %d recent logouts", l.Principal, own)
	}
	errs, rev := s.editAccess(ctx, edits)
	if errs[0] != nil {
		return errs[0]
	}
	return s.AwaitRevision(ctx, rev)
}

func logoutsField() viewField {
	at := func(v *View, k parsedKey) (*map[string]auth.Logout, string) { return &v.logouts, k.name }
	return mapField(at, func(*auth.Logout, parsedKey, item) error { return nil })
}
