package auth

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// Wildcard is every name in a literal ACL, and every host.
const Wildcard = "*"

// maxName bounds the names in ACLs, users and quotas, which become keys in etcd.
const maxName = 1024

// ACL allows or denies one operation on some resources.
type ACL struct {
	Permission Permission   `json:"permission"`
	Principal  string       `json:"principal"` // User:NAME, User:* for all, or Group:NAME
	Host       string       `json:"host"`      // an IP address, a CIDR range, or Wildcard
	Operation  Operation    `json:"operation"`
	Type       ResourceType `json:"resource_type"`
	Name       string       `json:"resource_name"`
	Pattern    Pattern      `json:"pattern"`
}

// Unreadable stands for a stored ACL that can't be read and may have been a deny. A Policy that
// holds it allows nothing.
func Unreadable() ACL { return ACL{Permission: Deny} }

// Validate refuses what Kafka refuses.
func (a ACL) Validate() error {
	switch {
	case typeNames[a.Type] == "":
		return fmt.Errorf("invalid resource type %s", a.Type)
	case patternNames[a.Pattern] == "":
		return fmt.Errorf("invalid pattern type %s: use literal or prefixed", a.Pattern)
	case operationNames[a.Operation] == "":
		return fmt.Errorf("invalid operation %s", a.Operation)
	case permissionNames[a.Permission] == "":
		return fmt.Errorf("invalid permission %s: use allow or deny", a.Permission)
	case a.Type == ClusterType && a.Name != ClusterName:
		return errors.New("the only valid name for the cluster resource is " + ClusterName)
	}
	if _, ok := ParseHost(a.Host); !ok && strings.Contains(a.Host, "/") {
		return fmt.Errorf("host %.100q is not a valid CIDR range", a.Host)
	}
	return cmp.Or(checkName("resource name", a.Name), checkName("host", a.Host), CheckPrincipal(a.Principal))
}

func checkName(what, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the %s is empty", what)
	case len(name) > maxName || !utf8.ValidString(name):
		return fmt.Errorf("the %s must be UTF-8 of at most %d bytes", what, maxName)
	}
	return nil
}

// CheckPrincipal refuses a principal that is not TYPE:NAME.
func CheckPrincipal(principal string) error {
	if !strings.Contains(principal, ":") {
		return fmt.Errorf("principal %.100q has no type: use User:NAME", principal)
	}
	return checkName("principal", principal)
}

// CanMatch reports whether a principal has the form of a user or a group. Kafka's tools also store others.
func CanMatch(principal string) bool {
	kind, name, _ := strings.Cut(principal, ":")
	return name != "" && (kind+":" == UserPrefix || kind+":" == GroupPrefix)
}

// ParseHost reads an IP address or a CIDR range.
func ParseHost(host string) (netip.Prefix, bool) {
	if addr, err := netip.ParseAddr(host); err == nil {
		addr = addr.Unmap().WithZone("")
		return netip.PrefixFrom(addr, addr.BitLen()), true
	}
	prefix, err := netip.ParsePrefix(host)
	if prefix.Addr().Is4In6() && prefix.Bits() >= 96 { // callers' addresses are unmapped
		prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	return prefix, err == nil
}

// ID is the same for equal ACLs, and names their key in etcd.
func (a ACL) ID() string {
	sum := sha256.Sum256([]byte(a.String()))
	return fmt.Sprintf("%x", sum[:16])
}

func (a ACL) String() string {
	return fmt.Sprintf("%s %q from %q to %s %s %s %q", a.Permission, a.Principal, a.Host, a.Operation, a.Pattern, a.Type, a.Name)
}

// Compare orders ACLs by resource, and then by principal.
func (a ACL) Compare(b ACL) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Pattern, b.Pattern),
		cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// Filter selects ACLs. A nil string matches any.
type Filter struct {
	Permission            Permission
	Principal, Host, Name *string
	Operation             Operation
	Type                  ResourceType
	Pattern               Pattern // Match selects the ACLs that apply to the resource Name
}

// Validate refuses numbers that mean nothing.
func (f Filter) Validate() error {
	if f.Permission < AnyPermission || f.Permission > Allow || f.Operation < AnyOperation || f.Operation > TwoPhaseCommit ||
		f.Type < AnyType || f.Type > UserType || f.Pattern < AnyPattern || f.Pattern > Prefixed {
		return errors.New("the filter has an unknown resource type, pattern type, operation or permission")
	}
	return nil
}

// Matches reports whether the filter selects an ACL.
func (f Filter) Matches(a ACL) bool {
	is := func(want *string, have string) bool { return want == nil || *want == have }
	if f.Permission != AnyPermission && f.Permission != a.Permission || f.Operation != AnyOperation && f.Operation != a.Operation ||
		f.Type != AnyType && f.Type != a.Type || !is(f.Principal, a.Principal) || !is(f.Host, a.Host) {
		return false
	}
	switch {
	case f.Pattern == Match && f.Name != nil && a.Pattern == Prefixed:
		return strings.HasPrefix(*f.Name, a.Name)
	case f.Pattern == Match:
		return is(f.Name, a.Name) || a.Name == Wildcard
	}
	return (f.Pattern == AnyPattern || f.Pattern == a.Pattern) && is(f.Name, a.Name)
}
