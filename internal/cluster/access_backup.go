package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Access is the users, ACLs and quotas as a backup has them.
type Access struct {
	Users  map[string]auth.User   `json:"users"`
	ACLs   map[string]auth.ACL    `json:"acls"`   // by id
	Quotas map[string]auth.Limits `json:"quotas"` // by auth.Entity.Path
}

const keySecurityRestored = "security-restored"

// SecurityRestored records that a cluster got its Access from a backup.
type SecurityRestored struct {
	Backup string `json:"backup"`
	// Denied are the principals that each new node adds to its deny file.
	Denied []string `json:"denied,omitempty"`
	// Flags are the values that each new node must have, by the flag's name; "" is the default.
	Flags map[string]string `json:"flags,omitempty"`
}

func decodeSecurityRestored(it item) (*SecurityRestored, error) {
	r, err := decode(it.value, func(*SecurityRestored) error { return requireFields(it.value, "backup") })
	return &r, err
}

// SecurityRestored returns the zero value if the cluster was not restored.
func (v *View) SecurityRestored() SecurityRestored {
	return *cmp.Or(v.securityRestored, new(SecurityRestored))
}

// Access returns what is in force. Its maps must not be changed.
func (v *View) Access() (Access, error) {
	a := Access{Users: v.users, ACLs: v.acls, Quotas: make(map[string]auth.Limits)}
	for id, acl := range v.acls {
		if acl == auth.Unreadable() {
			return Access{}, fmt.Errorf("the ACL %q in etcd is invalid and may be a deny: correct or delete it", id)
		}
	}
	for entity, limits := range v.quotas {
		a.Quotas[entity.Path()] = limits
	}
	return a, nil
}

// ErrNotNew refuses to restore Access into a cluster that is in use.
var ErrNotNew = errors.New("this cluster already has other nodes, topics, users, ACLs or quotas: use an empty etcd, empty this data directory, and repeat backup restore-security, on the first node only")

// RestoreAccess fills a new cluster whose only node is self. After an interruption it can be
// repeated with the same backup. Once Secure has followed it, it writes nothing.
func (s *Store) RestoreAccess(ctx context.Context, self int32, from SecurityRestored, a Access) error {
	v, key := s.View(), s.keys.base+keySecurityRestored
	used := v.Security != nil || v.Topics.Len()+len(v.users)+len(v.acls)+len(v.quotas) > 0 ||
		slices.ContainsFunc(v.NodeIDList(), func(id int32) bool { return id != self })
	errs, _ := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		if kv == nil && !used {
			return replace(key, nil, from, true)
		}
		if kv != nil {
			if begun, err := decodeSecurityRestored(item{value: kv.Value}); err == nil && begun.Backup == from.Backup {
				return nil, nil
			}
		}
		return nil, ErrNotNew
	}}})
	if errs[0] != nil || v.Security != nil {
		return errs[0]
	}
	// Restrictions go first, so that an interrupted restore allows no more than a complete one.
	var restrictions, grants []edit
	for id, acl := range a.ACLs {
		if acl.Permission == auth.Deny {
			restrictions = append(restrictions, putIfAbsent(s.keys.ACL(id), acl))
		} else {
			grants = append(grants, putIfAbsent(s.keys.ACL(id), acl))
		}
	}
	for path, limits := range a.Quotas {
		restrictions = append(restrictions, putIfAbsent(s.keys.base+"quotas/"+path, limits))
	}
	for name, user := range a.Users {
		grants = append(grants, putIfAbsent(s.keys.User(name), user))
	}
	if errs, _ = s.editAccess(ctx, restrictions); cmp.Or(errs...) == nil {
		errs, _ = s.editAccess(ctx, grants)
	}
	return cmp.Or(errs...)
}

func putIfAbsent(key string, value any) edit {
	return edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		if kv != nil {
			return nil, nil
		}
		return replace(key, nil, value, true)
	}}
}
