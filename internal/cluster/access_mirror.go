package cluster

import (
	"context"
	"net/url"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/auth"
)

// An ACLOrigin marks the ACLs that a mirror has copied. The mark is in their keys, so an operator's
// equal ACL is another key. A later mirror of the same name from another cluster does not own them.
type ACLOrigin struct{ Mirror, ClusterID string }

func (o ACLOrigin) prefix() string {
	return "mirrors/" + o.Mirror + "/" + url.PathEscape(o.ClusterID) + "/"
}

// MirroredACLs returns the ACLs of an origin, without any that were edited by hand.
func (v *View) MirroredACLs(o ACLOrigin) map[auth.ACL]bool {
	found, prefix := map[auth.ACL]bool{}, o.prefix()
	for key, a := range v.acls {
		if id, ok := strings.CutPrefix(key, prefix); ok && id == a.ID() {
			found[a] = true
		}
	}
	return found
}

// SetMirroredACLs stores distinct, valid ACLs of an origin, or with keep false deletes them. Its
// results are those of CreateACLs.
func (s *Store) SetMirroredACLs(ctx context.Context, o ACLOrigin, acls []auth.ACL, keep bool) ([]error, int64) {
	edits := make([]edit, len(acls))
	for i, a := range acls {
		key := s.keys.ACL(o.prefix() + a.ID())
		edits[i] = edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) { return replace(key, kv, a, keep) }}
	}
	return s.editAccess(ctx, edits)
}
