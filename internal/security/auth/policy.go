package auth

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// Policy is the users, ACLs and quotas at one revision. It is immutable. The zero value has none.
type Policy struct {
	Users  map[string]User
	Quotas map[Entity]Limits
	// Logouts are the withdrawn tokens, by Caller.Token, and the latest logout of each user with a password.
	Logouts map[string]Logout

	acls       []ACL // sorted, without duplicates
	grants     map[string]*grants
	groups     map[string]*grants // by the name of a group
	denies     *grants            // of all groups together
	named      func() *grants     // of all principals together; nil in the zero value
	unreadable bool
	decoyKey   []byte
}

// grants are the ACLs of one principal, indexed so that a decision does not depend on their number.
type grants struct {
	literal, prefixed map[Resource][]entry
	lengths           []int // of the prefixes, ascending
}

type entry struct {
	operation  Operation
	permission Permission
	anyHost    bool
	hosts      netip.Prefix // invalid, and so without a match, if the ACL has a host name
}

// NewPolicy indexes ACLs. It keeps the maps of users and quotas, which must not change any more.
func NewPolicy(users map[string]User, acls []ACL, quotas map[Entity]Limits) *Policy {
	p := &Policy{Users: users, Quotas: quotas, grants: make(map[string]*grants), groups: make(map[string]*grants), denies: newGrants()}
	p.named = sync.OnceValue(func() *grants {
		all := newGrants()
		for _, a := range p.acls {
			all.add(a)
		}
		return all
	})
	for _, a := range slices.Compact(slices.SortedFunc(slices.Values(acls), ACL.Compare)) {
		if a == Unreadable() {
			p.unreadable = true
			continue
		}
		p.acls = append(p.acls, a)
		index, key := p.grants, a.Principal
		if group, ok := strings.CutPrefix(key, GroupPrefix); ok {
			if index, key = p.groups, group; a.Permission == Deny {
				p.denies.add(a)
			}
		}
		if index[key] == nil {
			index[key] = newGrants()
		}
		index[key].add(a)
	}
	first := ""
	for name, u := range users {
		if u.DecoyKey != "" && (first == "" || name < first) {
			first, p.decoyKey = name, []byte(u.DecoyKey)
		}
	}
	return p
}

func newGrants() *grants {
	return &grants{literal: make(map[Resource][]entry), prefixed: make(map[Resource][]entry)}
}

func (g *grants) add(a ACL) {
	e := entry{operation: a.Operation, permission: a.Permission, anyHost: a.Host == Wildcard}
	e.hosts, _ = ParseHost(a.Host)
	key := Resource{a.Type, a.Name}
	if a.Pattern == Literal {
		g.literal[key] = append(g.literal[key], e)
		return
	}
	g.prefixed[key] = append(g.prefixed[key], e)
	if at, known := slices.BinarySearch(g.lengths, len(a.Name)); !known {
		g.lengths = slices.Insert(g.lengths, at, len(a.Name))
	}
}

// ACLs returns those that a filter selects, in order.
func (p *Policy) ACLs(f Filter) (found []ACL) {
	for _, a := range p.acls {
		if f.Matches(a) {
			found = append(found, a)
		}
	}
	return found
}

// Allows reports whether the ACLs let a caller do an operation on a resource.
func (p *Policy) Allows(c *Caller, op Operation, r Resource) bool {
	q := question{host: c.Host, operation: op}
	for _, g := range p.of(c, make([]*grants, 0, 8)) {
		q.consider(g.literal[r])
		q.considerPatterns(g, r)
	}
	return q.allowed && !q.denied && !p.unreadable
}

// DeniesGroups reports whether any ACL denies a group something. A nil Policy has none.
func (p *Policy) DeniesGroups() bool {
	return p != nil && p.denies != nil && len(p.denies.literal)+len(p.denies.prefixed) > 0
}

// Names reports whether any ACL is about a resource, for whichever principal or operation.
func (p *Policy) Names(r Resource) bool {
	if p.named == nil {
		return false
	}
	g := p.named()
	return p.unreadable || g.literal[r] != nil || g.literal[Resource{r.Type, Wildcard}] != nil ||
		slices.ContainsFunc(g.lengths, func(n int) bool { return n <= len(r.Name) && g.prefixed[Resource{r.Type, r.Name[:n]}] != nil })
}

// AllowsSome reports whether the operation is allowed on some resource of a type.
func (p *Policy) AllowsSome(c *Caller, op Operation, t ResourceType) bool {
	all := p.of(c, nil)
	// A pattern covers endless names, so only the denies of other patterns can exhaust it.
	somewhereBelow := func(prefix string) bool {
		q := question{host: c.Host, operation: op}
		for _, g := range all {
			q.considerPatterns(g, Resource{t, prefix})
		}
		return q.allowed && !q.denied && !p.unreadable
	}
	for _, g := range all {
		for r := range g.literal {
			if r.Type == t && r.Name != Wildcard && p.Allows(c, op, r) {
				return true
			}
		}
		for r := range g.prefixed {
			if r.Type == t && somewhereBelow(r.Name) {
				return true
			}
		}
	}
	return somewhereBelow("")
}

// of appends the ACLs that apply to a caller.
func (p *Policy) of(c *Caller, all []*grants) []*grants {
	add := func(g *grants) {
		if g != nil {
			all = append(all, g)
		}
	}
	add(p.grants[c.Principal])
	add(p.grants[UserPrefix+Wildcard])
	if c.Alias != "" {
		add(p.grants[c.Alias])
	}
	for _, group := range c.Groups {
		add(p.groups[group])
	}
	if len(c.Groups) > 0 {
		add(p.groups[Wildcard])
	}
	if c.UnknownGroups {
		add(p.denies)
	}
	return all
}

// question gathers what ACLs say about one operation.
type question struct {
	host            netip.Addr
	operation       Operation
	allowed, denied bool
}

// considerPatterns looks at the wildcard and at every prefix of the resource's name.
func (q *question) considerPatterns(g *grants, r Resource) {
	q.consider(g.literal[Resource{r.Type, Wildcard}])
	for _, n := range g.lengths {
		if n > len(r.Name) {
			break
		}
		q.consider(g.prefixed[Resource{r.Type, r.Name[:n]}])
	}
}

func (q *question) consider(entries []entry) {
	for _, e := range entries {
		switch exact := e.operation == q.operation || e.operation == All; {
		case !e.anyHost && !e.hosts.Contains(q.host):
		case e.permission == Deny:
			q.denied = q.denied || exact
		case exact || implies(e.operation, q.operation):
			q.allowed = true
		}
	}
}

// implies reports whether allowing one operation allows another.
func implies(granted, wanted Operation) bool {
	switch wanted {
	case Describe:
		return granted == Read || granted == Write || granted == Delete || granted == Alter
	case DescribeConfigs:
		return granted == AlterConfigs
	}
	return false
}
