package auth

import (
	"cmp"
	"net/netip"
	"net/url"
)

// maxAuthor bounds what a group's key in etcd takes from a backup or another cluster. It has room for 200 UUIDs of groups.
const maxAuthor = 16 << 10

// Author encodes what ACLs need to know of a caller, so that a node can later act within the caller's rights.
func (c *Caller) Author() string {
	fields := url.Values{"principal": {c.Principal}, "host": {c.Host.String()}}
	if c.Alias != "" {
		fields.Set("alias", c.Alias)
	}
	if !c.Local() {
		fields.Set("mechanism", c.Mechanism)
	}
	if fields["group"] = c.Groups; c.UnknownGroups || len(fields.Encode()) > maxAuthor {
		delete(fields, "group")
		fields.Set("groups", "unknown")
	}
	return fields.Encode()
}

// CallerOfAuthor reverses Caller.Author. A malformed text yields a caller with only everybody's rights.
func CallerOfAuthor(author string) *Caller {
	if len(author) > maxAuthor {
		author = ""
	}
	fields, _ := url.ParseQuery(author)
	host, _ := netip.ParseAddr(fields.Get("host"))
	return &Caller{
		Principal: cmp.Or(fields.Get("principal"), UserPrefix), Alias: fields.Get("alias"), Host: host,
		Groups: fields["group"], UnknownGroups: fields.Has("groups"), Mechanism: fields.Get("mechanism"),
	}
}
