package auth

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Names of quotas, as in Kafka.
const (
	ProducerByteRate       = "producer_byte_rate"
	ConsumerByteRate       = "consumer_byte_rate"
	RequestPercentage      = "request_percentage"
	ControllerMutationRate = "controller_mutation_rate"
	ConnectionCreationRate = "connection_creation_rate" // only of addresses
)

// Limits are an entity's quotas by name.
type Limits map[string]float64

// Selector is one part of an Entity. The zero value is an absent part.
type Selector struct {
	Present bool
	Default bool // for each name that has no quota of its own
	Name    string
}

// Named selects one name.
func Named(name string) Selector { return Selector{Present: true, Name: name} }

// Default selects each name that has no quota of its own.
func Default() Selector { return Selector{Present: true, Default: true} }

// Entity is whom a quota applies to: a user, a client id, both, or an address.
type Entity struct{ User, ClientID, IP Selector }

// Part is a Selector of an entity, with its type in the Kafka protocol.
type Part struct {
	Type string
	*Selector
	dir string // in etcd
}

// Parts returns all parts of the entity, present or not.
func (e *Entity) Parts() []Part {
	return []Part{{"user", &e.User, "users"}, {"client-id", &e.ClientID, "clients"}, {"ip", &e.IP, "ips"}}
}

const defaultName = "<default>"

// Path names the entity in etcd, such as users/alice/clients/<default>. Names are URL-escaped.
func (e Entity) Path() string {
	var path []string
	for _, p := range e.Parts() {
		if p.Default {
			path = append(path, p.dir, defaultName)
		} else if p.Present {
			path = append(path, p.dir, url.PathEscape(p.Name))
		}
	}
	return strings.Join(path, "/")
}

// ParseEntity is the inverse of Path.
func ParseEntity(path string) (e Entity, ok bool) {
	rest := strings.Split(path, "/")
	for _, p := range e.Parts() {
		if len(rest) < 2 || rest[0] != p.dir {
			continue
		}
		*p.Selector = Default()
		if rest[1] != defaultName {
			name, _ := url.PathUnescape(rest[1]) // the comparison below fails
			*p.Selector = Named(name)
		}
		rest = rest[2:]
	}
	return e, e.Validate() == nil && e.Path() == path
}

// Validate refuses what Kafka refuses.
func (e Entity) Validate() error {
	if e == (Entity{}) {
		return errors.New("the quota's entity is empty: name a user, a client id or an IP address")
	}
	if e.IP.Present && (e.User.Present || e.ClientID.Present) {
		return errors.New("an IP address can't be combined with a user or a client id")
	}
	if addr, err := netip.ParseAddr(e.IP.Name); e.IP.Present && !e.IP.Default && (err != nil || addr.Unmap().WithZone("").String() != e.IP.Name) {
		return fmt.Errorf("%.100q is not an IP address in its shortest form", e.IP.Name)
	}
	for _, p := range e.Parts() {
		if p.Present && !p.Default {
			if err := checkName(p.Type, p.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckQuota refuses the name of a quota that the entity can't have.
func (e Entity) CheckQuota(name string) error {
	known := []string{ProducerByteRate, ConsumerByteRate, RequestPercentage, ControllerMutationRate}
	if e.IP.Present {
		known = []string{ConnectionCreationRate}
	}
	if !slices.Contains(known, name) {
		return fmt.Errorf("unknown quota %.100q: use %s", name, strings.Join(known, ", "))
	}
	return nil
}

// Validate refuses quotas that an entity can't have.
func (l Limits) Validate(of Entity) error {
	for name, value := range l {
		if err := of.CheckQuota(name); err != nil {
			return err
		}
		if !(value > 0) || value > math.MaxInt64 {
			return fmt.Errorf("quota %s must be greater than 0", name)
		}
		if name != RequestPercentage && name != ControllerMutationRate && value != math.Trunc(value) {
			return fmt.Errorf("quota %s must be a whole number", name)
		}
	}
	return nil
}

// Quota returns the most specific quota of a name that applies to a client, in Kafka's order, and
// who shares it.
func (p *Policy) Quota(name string, caller *Caller, clientID string) (rate float64, sharedBy Entity, ok bool) {
	user := strings.TrimPrefix(caller.Principal, UserPrefix)
	users := []Selector{Named(user), Default(), {}}
	if caller.Alias != "" {
		users = []Selector{Named(user), Named(strings.TrimPrefix(caller.Alias, UserPrefix)), Default(), {}}
	}
	for _, u := range users {
		for _, c := range [...]Selector{Named(clientID), Default(), {}} {
			if rate, ok = p.Quotas[Entity{User: u, ClientID: c}][name]; !ok {
				continue
			}
			if u.Present {
				sharedBy.User = Named(user)
			}
			if c.Present {
				sharedBy.ClientID = Named(clientID)
			}
			return rate, sharedBy, true
		}
	}
	return 0, Entity{}, false
}

// ConnectionQuota is Quota for the new connections of an address.
func (p *Policy) ConnectionQuota(host netip.Addr) (rate float64, sharedBy Entity, ok bool) {
	sharedBy.IP = Named(host.String())
	if rate, ok = p.Quotas[sharedBy][ConnectionCreationRate]; !ok {
		rate, ok = p.Quotas[Entity{IP: Default()}][ConnectionCreationRate]
	}
	return rate, sharedBy, ok
}
