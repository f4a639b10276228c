package cluster

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/security/auth"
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

// OtherACLs returns the ACLs that would be in force without those of an origin, in order.
func (v *View) OtherACLs(o ACLOrigin) (found []auth.ACL) {
	prefix := o.prefix()
	for key, a := range v.acls {
		if id, ok := strings.CutPrefix(key, prefix); !ok || id != a.ID() {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, auth.ACL.Compare)
	return slices.Compact(found)
}

// AdoptACLs moves the ACLs that match to the keys of an origin, and waits until the view shows that. They
// stay in force throughout. It takes none from a mirror that still copies ACLs.
func (s *Store) AdoptACLs(ctx context.Context, o ACLOrigin, match func(auth.ACL) bool) error {
	v, owners := s.View(), []string{o.prefix()}
	for name, m := range v.Mirrors {
		if m.ACLs && !m.Promoted {
			owners = append(owners, ACLOrigin{name, m.ClusterID}.prefix())
		}
	}
	var adopted []auth.ACL
	var deletions []edit
	for _, id := range slices.Sorted(maps.Keys(v.acls)) {
		owned := slices.ContainsFunc(owners, func(prefix string) bool { return strings.HasPrefix(id, prefix) })
		if a, key := v.acls[id], s.keys.ACL(id); !owned && a.Validate() == nil && match(a) {
			adopted = append(adopted, a)
			deletions = append(deletions, edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) { return replace(key, kv, nil, false) }})
		}
	}
	slices.SortFunc(adopted, auth.ACL.Compare)
	errs, stored := s.SetMirroredACLs(ctx, o, slices.Compact(adopted), true)
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	errs, deleted := s.editAccess(ctx, deletions)
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return s.AwaitRevision(ctx, max(stored, deleted))
}
