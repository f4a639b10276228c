package auth

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	// UserPrefix begins the principal of every client.
	UserPrefix = "User:"
	// GroupPrefix begins the principal of a group that tokens name.
	GroupPrefix = "Group:"
	// Anonymous is the principal of a client that has not logged in.
	Anonymous = UserPrefix + "ANONYMOUS"
)

// Mechanisms by which callers log in.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	Plain       = "PLAIN" // HTTP's Basic too
	OAuthBearer = "OAUTHBEARER"
	Certificate = "certificate"
)

// Role is what a certificate of the cluster makes its holder.
type Role string

// Roles. Nodes and gateways may speak for clients.
const (
	Client  Role = ""
	Node    Role = "node"
	Gateway Role = "gateway"
)

// Caller is who makes a request. Gateways pass it on as JSON, which can't carry a role.
type Caller struct {
	Principal string     `json:"principal"`
	Host      netip.Addr `json:"host"`
	Entry     string     `json:"entry"`               // the entry point that the caller came through
	Mechanism string     `json:"mechanism,omitempty"` // empty for Anonymous
	Expires   time.Time  `json:"expires,omitzero"`    // of the login; zero: never
	Role      Role       `json:"-"`
	// Alias is Principal as release 0.2.0 spells it, for a certificate whose two spellings differ.
	// ACLs, superusers, quotas and the deny file match either.
	Alias string `json:"alias,omitempty"`
	// BuiltInCA says that the cluster's built-in CA has signed the caller's certificate.
	BuiltInCA bool `json:"built_in_ca,omitempty"`

	// Groups are those that the caller's token names, sorted. It is nil unless they were read.
	Groups []string `json:"groups,omitzero"`
	// UnknownGroups says that the token does not tell them, or that they were lost on the way. The denies of all
	// groups then apply, and no allow.
	UnknownGroups bool `json:"unknown_groups,omitempty"`

	// Token identifies the token of the login, if it had one.
	Token string `json:"token_id,omitempty"`

	// Incarnation is User.Incarnation at a login with a password, and Since is when a SASL login began,
	// in Unix milliseconds.
	Incarnation uint64 `json:"incarnation,omitempty"`
	Since       int64  `json:"since,omitempty"`

	// Owner is whom an HTTP request counts for, also on connections within the process. It may rest on the
	// client's word, so it decides nothing but sharing. It may be nil.
	Owner *fair.Identity `json:"-"`
}

// Identity returns under which name the caller's requests with a client id share a node with others.
func (c *Caller) Identity(clientID string) fair.Identity {
	if c.Owner != nil {
		return *c.Owner
	}
	id := fair.Identity{ClientID: clientID, Host: c.Host}
	if c.Principal != Anonymous {
		id.User = c.Principal
	}
	return id
}

// SameGroups reports whether ACLs for groups treat two callers alike.
func (c *Caller) SameGroups(other *Caller) bool {
	return c.UnknownGroups == other.UnknownGroups && slices.Equal(c.Groups, other.Groups)
}

type callerKey struct{}

// WithCaller returns a context of a request that a caller has made.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of WithCaller, or an anonymous one.
func CallerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return Caller{Principal: Anonymous}
}
