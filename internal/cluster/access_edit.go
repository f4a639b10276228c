package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The methods in this file return the revision from which on a view contains their changes, or 0
// if nothing was changed. Their errors are ErrLevel, ErrFrozen, ErrUnavailable, or those of a
// change function, which may be called again when somebody else was quicker.

// ErrLevel refuses a change that older nodes would not enforce.
var ErrLevel = fmt.Errorf("users, ACLs, quotas and TLS need feature level %d: upgrade all nodes, and run raftsman cluster level --raise", featurelevel.Security)

// CheckSecurityLevel returns ErrLevel, or nil.
func (v *View) CheckSecurityLevel() error {
	if v.Level.Level < featurelevel.Security {
		return ErrLevel
	}
	return nil
}

func (s *Store) editAccess(ctx context.Context, edits []edit) (errs []error, rev int64) {
	if v := s.View(); v.Source != SourceNone && v.CheckSecurityLevel() != nil {
		return slices.Repeat([]error{ErrLevel}, len(edits)), 0
	}
	rev = s.many(ctx, edits, nil)
	for i := range edits {
		errs = append(errs, edits[i].err)
	}
	return errs, rev
}

// replace stores a value, or with keep false deletes its key.
func replace(key string, old *mvccpb.KeyValue, value any, keep bool) ([]clientv3.Op, error) {
	if !keep && old == nil {
		return nil, nil
	}
	if !keep {
		return []clientv3.Op{clientv3.OpDelete(key)}, nil
	}
	text, err := Encode(value)
	if err != nil || old != nil && string(old.Value) == string(text) {
		return nil, err
	}
	return []clientv3.Op{clientv3.OpPut(key, string(text))}, nil
}

// CreateACLs stores distinct, valid ACLs. One that exists is no error.
func (s *Store) CreateACLs(ctx context.Context, acls []auth.ACL) ([]error, int64) {
	edits := make([]edit, len(acls))
	for i, a := range acls {
		key := s.keys.ACL(a.ID())
		edits[i] = edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) { return replace(key, kv, a, true) }}
	}
	return s.editAccess(ctx, edits)
}

// DeleteACLs deletes the ACLs that match, as etcd has them now, and returns them. With an error,
// they are those that were deleted before it.
func (s *Store) DeleteACLs(ctx context.Context, match func(auth.ACL) bool) (deleted []auth.ACL, rev int64, err error) {
	all, err := s.get(ctx, clientv3.OpGet(s.keys.ACL(""), clientv3.WithPrefix()))
	if err != nil {
		return nil, 0, err
	}
	var edits []edit
	var found []auth.ACL
	for _, kv := range all.found[0].GetResponseRange().Kvs {
		a, err := decode(kv.Value, func(a *auth.ACL) error { return checkACL(a, kv.Value) })
		if err != nil { // what is in force is its last good value
			a = s.View().acls[parseKey(s.keys.relative(kv.Key)).name]
		}
		if key := string(kv.Key); a.Validate() == nil && match(a) {
			found = append(found, a)
			edits = append(edits, edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) { return replace(key, kv, nil, false) }})
		}
	}
	errs, rev := s.editAccess(ctx, edits)
	for i, failed := range errs {
		if failed != nil {
			err = failed
		} else {
			deleted = append(deleted, found[i])
		}
	}
	return deleted, rev, err
}

// EditUser lets change alter a user's credentials. A user without any is deleted.
func (s *Store) EditUser(ctx context.Context, name string, change func(map[string]auth.Verifier) error) (int64, error) {
	key := s.keys.User(name)
	errs, rev := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		u := auth.User{SCRAM: make(map[string]auth.Verifier)}
		if kv != nil {
			if old, err := decode(kv.Value, func(u *auth.User) error { return u.Validate() }); err == nil {
				u = old
			}
		}
		if err := change(u.SCRAM); err != nil {
			return nil, err
		}
		u.DecoyKey = cmp.Or(u.DecoyKey, rand.Text())
		return replace(key, kv, u, len(u.SCRAM) > 0)
	}}})
	return rev, errs[0]
}

// EditQuota lets change alter an entity's quotas. An entity without any is deleted.
func (s *Store) EditQuota(ctx context.Context, e auth.Entity, change func(auth.Limits)) (int64, error) {
	key := s.keys.Quota(e)
	errs, rev := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		limits := make(auth.Limits)
		if kv != nil {
			if old, err := decode(kv.Value, func(l *auth.Limits) error { return l.Validate(e) }); err == nil && old != nil {
				limits = old
			}
		}
		change(limits)
		return replace(key, kv, limits, len(limits) > 0)
	}}})
	return rev, errs[0]
}

// ErrSecured refuses to secure a cluster a second time.
var ErrSecured = errors.New("the cluster was secured before")

// Secure writes the first Security together with an administrator, who replaces any user of that
// name. If there is a record already it returns that, and ErrSecured.
func (s *Store) Secure(ctx context.Context, record Security, name string, admin auth.User) (Security, int64, error) {
	key := s.keys.Security()
	errs, rev := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		if kv != nil {
			record, _ = decode(kv.Value, (*Security).check)
			return nil, ErrSecured
		}
		ops, err := replace(key, nil, record, true)
		user, userErr := replace(s.keys.User(name), nil, admin, true)
		return append(ops, user...), errors.Join(err, userErr)
	}}})
	return record, rev, errs[0]
}

// EditSecurity lets change alter the record of a secured cluster.
func (s *Store) EditSecurity(ctx context.Context, change func(*Security) error) (int64, error) {
	key := s.keys.Security()
	errs, rev := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		var record Security
		if kv != nil {
			record, _ = decode(kv.Value, (*Security).check) // an invalid one is replaced
		}
		if err := change(&record); err != nil {
			return nil, err
		}
		return replace(key, kv, record, true)
	}}})
	return rev, errs[0]
}
