package clientlist

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A Selector chooses the clients that match all of its fields. A nil field matches every client.
type Selector struct {
	User     *string `json:"user,omitempty"` // with or without "User:"; empty or ANONYMOUS: no login
	ClientID *string `json:"client_id,omitempty"`
	Software *string `json:"software,omitempty"` // NAME, or NAME/VERSION
	Address  *string `json:"address,omitempty"`  // an IP address or a CIDR range
}

// ErrNoSelector refuses to disconnect everybody.
var ErrNoSelector = errors.New("no user, client id, software or address is given")

// ValidateForDisconnect returns an error unless the selector is well formed and has a field.
func (s Selector) ValidateForDisconnect() error {
	if s == (Selector{}) {
		return ErrNoSelector
	}
	_, err := s.network()
	return err
}

// network returns the range of Address, which is invalid without one.
func (s Selector) network() (netip.Prefix, error) {
	if s.Address == nil {
		return netip.Prefix{}, nil
	}
	if addr, err := netip.ParseAddr(*s.Address); err == nil {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	network, err := netip.ParsePrefix(*s.Address)
	if err != nil {
		return network, fmt.Errorf("the address %.100q is neither an IP address such as 10.0.0.7 nor a range such as 10.0.0.0/24", *s.Address)
	}
	return network, nil
}

// choose returns the clients of a table that match. A malformed selector matches none.
func (s Selector) choose(table *fair.Table) []*fair.Client {
	network, err := s.network()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(table.Clients(), func(c *fair.Client) bool { return !s.matches(c, network) })
}

func (s Selector) matches(c *fair.Client, network netip.Prefix) bool {
	switch {
	case s.User != nil && !isUser(c.User, *s.User):
		return false
	case s.ClientID != nil && !isClientID(c.ClientID, *s.ClientID):
		return false
	case s.Software != nil && !isSoftware(softwareOf(c), *s.Software):
		return false
	}
	return s.Address == nil || network.Contains(c.Host)
}

func isUser(principal, wanted string) bool {
	if principal == "" {
		return wanted == "" || isUser(auth.Anonymous, wanted)
	}
	return principal == wanted || principal == auth.UserPrefix+wanted
}

// isClientID takes the id as it is listed, or as the client has sent it.
func isClientID(id, wanted string) bool {
	return validText(id) == wanted || id == wanted[:min(len(wanted), fair.MaxClientID)]
}

func isSoftware(software, wanted string) bool {
	return software == wanted || strings.HasPrefix(software, wanted+"/")
}

// validText returns a client's text in a form that JSON does not change.
func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

const maxSoftware = 128 // bytes

func softwareOf(c *fair.Client) string {
	software := c.Software()
	return validText(software[:min(len(software), maxSoftware)])
}

// parameters returns the fields by their names in a URL.
func (s *Selector) parameters() map[string]**string {
	return map[string]**string{"user": &s.User, "client_id": &s.ClientID, "software": &s.Software, "address": &s.Address}
}

// String describes the selector in a log or a message.
func (s Selector) String() string {
	var terms []string
	fields := s.parameters()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if value := *fields[name]; value != nil {
			terms = append(terms, fmt.Sprintf("%s %.300q", strings.ReplaceAll(name, "_", " "), *value))
		}
	}
	return strings.Join(terms, " and ")
}

// The values of Query.By.
const (
	ByUser     = "user"
	ByClientID = "client-id"
	ByAddress  = "address"
)

// A Query asks for a Listing.
type Query struct {
	Selector
	By string `json:"by,omitempty"` // what a row adds up; default: one user's client id at one address
}

// Validate returns an error for a malformed query.
func (q Query) Validate() error {
	if !slices.Contains([]string{"", ByUser, ByClientID, ByAddress}, q.By) {
		return fmt.Errorf("clients cannot be added up by %.100q, only by %s, %s or %s", q.By, ByUser, ByClientID, ByAddress)
	}
	_, err := q.network()
	return err
}

// Values returns the query as the parameters of a URL.
func (q Query) Values() url.Values {
	values := make(url.Values)
	for name, field := range q.parameters() {
		if *field != nil {
			values.Set(name, **field)
		}
	}
	if q.By != "" {
		values.Set("by", q.By)
	}
	return values
}

// ParseQuery is the inverse of Query.Values. It refuses unknown and repeated parameters.
func ParseQuery(rawQuery string) (Query, error) {
	var q Query
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return q, err
	}
	fields := q.parameters()
	for name, given := range values {
		switch {
		case len(given) > 1:
			return q, fmt.Errorf("the parameter %.100q is given more than once", name)
		case name == "by":
			q.By = given[0]
		case fields[name] != nil:
			*fields[name] = &given[0]
		default:
			return q, fmt.Errorf("the parameter %.100q is unknown", name)
		}
	}
	return q, q.Validate()
}
