package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// User is the key of a user. The name is URL-escaped.
func (k Keys) User(name string) string { return k.base + "users/" + url.PathEscape(name) }

// ACL is the key of an ACL. Operators may choose any id.
func (k Keys) ACL(id string) string { return k.base + "acls/" + id }

// Quota is the key of an entity's quotas.
func (k Keys) Quota(e auth.Entity) string { return k.base + "quotas/" + e.Path() }

// Security is the key of Security.
func (k Keys) Security() string { return k.base + "security" }

// Security records that a cluster was secured, and where its built-in CA is. It holds no secret,
// and no node trusts a CA because it is named here.
type Security struct {
	By    int32     `json:"by"` // the node that created the administrator
	Since time.Time `json:"since"`
	// Of the built-in CA; zero if operators bring their own certificates.
	Generation  int64   `json:"ca_generation,omitempty"`
	Fingerprint string  `json:"ca_fingerprint,omitempty"`
	Rotating    bool    `json:"ca_rotating,omitempty"` // the previous CA is still trusted
	Holders     []int32 `json:"ca_holders,omitempty"`  // nodes that keep its key
}

func (s *Security) check() error {
	if s.By < 1 || s.Generation < 0 {
		return errors.New(`"by" must be a node id, and "ca_generation" must not be negative`)
	}
	return nil
}

// NodeSecurity is what a secured node registers about itself.
type NodeSecurity struct {
	Plaintext   bool      `json:"allows_plaintext,omitempty"`
	ReportOnly  bool      `json:"acl_report_only,omitempty"`
	Expires     time.Time `json:"certificate_expires"`
	Generation  int64     `json:"ca_generation,omitempty"` // that all of its ports have taken up
	HasCAKey    bool      `json:"has_ca_key,omitempty"`    // the current key of the built-in CA
	Renewal     Renewal   `json:"next_renewal,omitzero"`
	ReloadError string    `json:"reload_error,omitempty"` // of its TLS files
	AuditError  string    `json:"audit_error,omitempty"`  // why it cannot write its audit log
}

// OpenListener is a Kafka listener of a secured node that does not require TLS.
type OpenListener struct {
	Name       string   `json:"name"`
	Addr       string   `json:"address"`    // as advertised
	Security   string   `json:"security"`   // sasl-plaintext or plaintext
	Mechanisms []string `json:"mechanisms"` // that it offers without TLS
}

// Renewal is the certificate or CA that needs renewal first, among all that a node uses.
type Renewal struct {
	File    string    `json:"file"`
	Subject string    `json:"subject"`
	Due     time.Time `json:"due"`
	Expires time.Time `json:"expires"`
}

// lazyPolicy is shared by the views between two changes of users, ACLs or quotas.
type lazyPolicy struct {
	once   sync.Once
	policy *auth.Policy
}

var emptyPolicy auth.Policy

// Policy returns the users, ACLs and quotas as one snapshot, or nil if nothing is known yet.
func (v *View) Policy() *auth.Policy {
	switch {
	case v.Source == SourceNone:
		return nil
	case v.policy == nil:
		return &emptyPolicy
	}
	v.policy.once.Do(func() {
		v.policy.policy = auth.NewPolicy(v.users, slices.Collect(maps.Values(v.acls)), v.quotas)
		v.policy.policy.Logouts = v.logouts
	})
	return v.policy.policy
}

func resetPolicy(d *draft, _ parsedKey) { d.next.policy = new(lazyPolicy) }

func loadUser(u *auth.User, _ parsedKey, _ item) error    { return u.Validate() }
func loadQuota(l *auth.Limits, k parsedKey, _ item) error { return l.Validate(k.entity) }

func putSecurity(d *draft, _ parsedKey, it item) error {
	s, err := decode(it.value, (*Security).check)
	if d.next.Security = cmp.Or(d.next.Security, d.old.Security); err == nil {
		d.next.Security = &s
	}
	return err
}

// aclsField fails closed: an invalid ACL without an earlier valid value denies everything, unless it
// is clearly an allow.
func aclsField() viewField {
	acls := mapField(func(v *View, k parsedKey) (*map[string]auth.ACL, string) { return &v.acls, k.name },
		func(a *auth.ACL, _ parsedKey, it item) error { return checkACL(a, it.value) })
	return viewField{func(d *draft, k parsedKey, it item) error {
		err := acls.put(d, k, it)
		if last, known := d.next.acls[k.name]; err == nil || known && last != auth.Unreadable() {
			return err
		}
		if onlyAllows(it.value) {
			acls.delete(d, k)
			return err
		}
		writable(d, &d.next.acls)[k.name] = auth.Unreadable()
		return fmt.Errorf("%w; it may be a deny, so only superusers have access until the key is corrected or deleted", err)
	}, acls.delete}
}

// checkACL fills in the fields that people may leave out.
func checkACL(a *auth.ACL, value []byte) error {
	// Any other unknown field may be meant as a restriction, and ignoring it would allow too much.
	var annotated struct {
		auth.ACL
		Comment json.RawMessage `json:"comment"`
		By      json.RawMessage `json:"by"`
	}
	if err := textio.UnmarshalStrict(value, &annotated); err != nil {
		return err
	}
	if err := requireFields(value, "permission", "principal", "operation", "resource_type"); err != nil {
		return err
	}
	if a.Host == "" {
		a.Host = auth.Wildcard
	}
	if a.Pattern == 0 {
		a.Pattern = auth.Literal
	}
	if a.Type == auth.ClusterType && a.Name == "" {
		a.Name = auth.ClusterName
	}
	return a.Validate()
}

func onlyAllows(value []byte) bool {
	var a struct{ Permission auth.Permission }
	return json.Unmarshal(value, &a) == nil && a.Permission == auth.Allow
}
