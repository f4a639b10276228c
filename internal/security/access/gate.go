// Package access is the one place where a node authenticates callers and authorizes what they
// ask. The Kafka server, the HTTP routes, the records API and the dashboard all ask a [Gate].
//
// Nodes and gateways, known by their certificates, may speak for a client (delegate.go). The
// request then has that client's rights, and none of theirs.
//
// With single sign-on (signon.go), a logout withdraws the token in etcd. A user can have 100 withdrawn
// tokens, each of which counts until an hour after it expires. Beyond that, and while etcd is down, only
// the browser deletes the token. Cookies belong to a host name, so under another name the user logs in
// again. The console's /?password asks for a password at once.
//
// A node decides from its own copy of users, ACLs and quotas. Without a copy, a secured node refuses
// clients. A request that names a forbidden topic is denied whether or not the topic exists. Health
// findings, node may-stop and plans to resize show "(hidden)" for a name that the caller may not
// describe, and for a cause or a reason that could hold such a name.
//
// Before its login, a Kafka connection may send requests of up to 64 KiB. A failed login is delayed by 100 ms.
//
// # A request
//
//  1. A client certificate or a SASL exchange yields the caller (login.go).
//  2. Check confirms for each request that the login is still valid.
//  3. Authorize evaluates the ACLs. The Kafka port, the HTTP routes and RPC each declare what their requests need in a
//     rules.go.
//  4. Changed writes an administrative change to the audit log, which also gets the denials.
package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/audit"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/quota"
)

// Options of a Gate. Policy, Now and Logger are required.
type Options struct {
	// Policy returns the current snapshot without blocking, or nil while the node has no metadata.
	Policy func() *auth.Policy
	// SuperUsers need no ACLs. Each begins with auth.UserPrefix or auth.LocalPrefix.
	SuperUsers []string
	// BuiltInCA says that the cluster's CA is the built-in one, whose certificates only superusers issue.
	BuiltInCA bool
	// ReportOnly allows what the ACLs deny, and records it.
	ReportOnly bool
	// AllowUnnamed allows everything on a resource that no ACL is about.
	AllowUnnamed bool
	// CommonName makes a certificate's principal of its common name, not its distinguished name.
	CommonName bool
	// MappingRules make a certificate's principal of its distinguished name.
	MappingRules pki.MappingRules
	// MaxSession bounds the life of a SASL login; 0: only a token's expiry does.
	MaxSession time.Duration
	// DenyFile lists principals that are refused, whatever etcd says. It need not exist.
	DenyFile string
	// OnDeny is called with the principals that were added to DenyFile. It may be nil.
	OnDeny func(principals []string)
	// Clients makes the pool for hashing passwords. Default: a table of its own.
	Clients *fair.Table
	// Quotas limit the connections that clients make to gateways. It may be nil.
	Quotas *quota.Limiter
	// SignOn logs browsers in. It may be nil. If not, it needs Tokens.
	SignOn *oauth.Client
	// LogOut adds to Policy's logouts. The console needs it.
	LogOut func(ctx context.Context, token string, l auth.Logout, now time.Time) error

	Tokens     *oauth.Verifier       // nil: no OAUTHBEARER
	Audit      *audit.Log            // may be nil
	Registerer prometheus.Registerer // may be nil
	Now        func() time.Time
	Logger     *slog.Logger
	Board      *jobs.Board
}

// Gate is safe for concurrent use. A nil Gate stands for a node without security: it allows everything.
type Gate struct {
	opts       Options
	reportOnly atomic.Bool
	denied     atomic.Pointer[[]string] // from DenyFile, sorted
	deniedAt   sync.Map                 // the last ban of each principal
	clock      clockRun                 // guarded by reading
	reading    sync.Mutex               // held by readDenyFile
	passwords  passwords
	logins     *prometheus.CounterVec
	denials    *prometheus.CounterVec
}

// New returns a gate that has read the deny file.
func New(opts Options) (*Gate, error) {
	if opts.Clients == nil {
		opts.Clients = fair.NewTable()
	}
	g := &Gate{
		opts: opts, passwords: newPasswords(opts.Clients, max(runtime.GOMAXPROCS(0)/2, 1)),
		logins: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftsman_logins_total", Help: "Attempts to log in, by mechanism and result. Each HTTP request is one."}, []string{"mechanism", "result"}),
		denials: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftsman_acl_denials_total", Help: "Operations that the ACLs denied, or would deny in report-only mode."}, []string{"result"}),
	}
	g.SetReportOnly(opts.ReportOnly)
	if err := g.readDenyFile(); err != nil || opts.Registerer == nil {
		return g, err
	}
	dropped := prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "raftsman_audit_dropped_total", Help: "Audit events that were not written."},
		func() float64 { return float64(opts.Audit.Dropped()) })
	unwritable := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "raftsman_audit_log_unwritable", Help: "1 while the node cannot write its audit log."},
		func() float64 {
			if g.AuditError() != nil {
				return 1
			}
			return 0
		})
	return g, metricset.Register(opts.Registerer, g.logins, g.denials, dropped, unwritable)
}

// AuditError says why the audit log cannot be written now, or is nil.
func (g *Gate) AuditError() error {
	if g == nil {
		return nil
	}
	return g.opts.Audit.Err()
}

// SetReportOnly switches Options.ReportOnly.
func (g *Gate) SetReportOnly(on bool) { g.reportOnly.Store(on) }

// ReportOnly reports whether denials are only recorded.
func (g *Gate) ReportOnly() bool { return g != nil && g.reportOnly.Load() }

// ErrUnavailable means that a caller can't be judged now, and may try again.
var ErrUnavailable = errors.New("this node cannot check credentials now")

// Check returns an error once a caller's login has ended: it has expired, the user has logged out
// or was deleted, or the principal is in the deny file. Entry points call it for every request.
func (g *Gate) Check(c *auth.Caller) error {
	if g == nil {
		return nil
	}
	switch {
	case !c.Expires.IsZero() && !g.opts.Now().Before(c.Expires):
		return &LoginError{"the login has expired"}
	case g.Bans(c.Principal) || g.Bans(c.Alias):
		return &LoginError{c.Principal + " is in this node's deny file"}
	case g.bannedSinceLogin(c):
		return &LoginError{c.Principal + " was in this node's deny file after this login: log in again"}
	case c.Role != auth.Client:
		return nil
	}
	p := g.opts.Policy()
	if p == nil {
		return fmt.Errorf("%w: it has no metadata yet", ErrUnavailable)
	}
	if _, ended := p.Logouts[c.Token]; ended {
		return &LoginError{"the user has logged out"}
	}
	if c.Mechanism == auth.Plain || auth.HashOf(c.Mechanism) != nil {
		user, exists := p.Users[strings.TrimPrefix(c.Principal, auth.UserPrefix)]
		if !exists || c.Incarnation != 0 && c.Incarnation != user.Incarnation() {
			return &LoginError{"the user was deleted"}
		}
	}
	return nil
}

// Super reports whether a caller is a superuser or a node. Report-only mode makes nobody one.
func (g *Gate) Super(c *auth.Caller) bool {
	return g == nil || c.Role == auth.Node || c.Role == auth.Client && slices.ContainsFunc(g.opts.SuperUsers, c.IsSuperUser)
}

// Standing returns what a caller may learn about itself.
func (g *Gate) Standing(c *auth.Caller) auth.Standing {
	return auth.Standing{
		Caller: auth.Caller{Principal: c.Principal, Alias: c.Alias, Host: c.Host, Groups: c.Groups, UnknownGroups: c.UnknownGroups},
		Super:  g.Super(c), AllowUnnamed: g != nil && g.opts.AllowUnnamed, ReadsGroups: g != nil && g.opts.Tokens.ReadsGroups(),
		ReportOnly: g != nil && g.opts.ReportOnly,
	}
}

// Granted reports what the ACLs say, also in report-only mode. It records nothing.
func (g *Gate) Granted(c *auth.Caller, op auth.Operation, r auth.Resource) bool {
	switch {
	case g.Super(c):
		return true
	case c.Role == auth.Gateway: // what it needs to route requests
		return op == auth.Describe || op == auth.DescribeConfigs && r.Type == auth.ClusterType
	}
	p := g.opts.Policy()
	return p != nil && (p.Allows(c, op, r) || g.opts.AllowUnnamed && !p.Names(r))
}

// GrantedSome is Granted for any resource of a type.
func (g *Gate) GrantedSome(c *auth.Caller, op auth.Operation, t auth.ResourceType) bool {
	if g.Super(c) {
		return true
	}
	p := g.opts.Policy()
	return c.Role == auth.Client && p != nil &&
		(p.AllowsSome(c, op, t) || g.opts.AllowUnnamed && !p.Names(auth.Resource{Type: t}))
}

// Permits is for listings, which leave out what a caller may not see. It records nothing.
func (g *Gate) Permits(c *auth.Caller, op auth.Operation, r auth.Resource) bool {
	return g.ReportOnly() || g.Granted(c, op, r)
}

// PermitsAll is Permits for every resource of some types, whether or not it exists.
func (g *Gate) PermitsAll(c *auth.Caller, op auth.Operation, types ...auth.ResourceType) bool {
	for _, t := range types {
		// Any name is treated like one that no ACL has, like the name of some ACL, or like an extension of that.
		names := []string{"\xff"}
		if p := g.opts.Policy(); p != nil {
			for _, a := range p.ACLs(auth.Filter{Permission: auth.AnyPermission, Operation: auth.AnyOperation, Type: t, Pattern: auth.AnyPattern}) {
				names = append(names, a.Name, a.Name+"\xff")
			}
		}
		if slices.ContainsFunc(names, func(name string) bool { return !g.Permits(c, op, auth.Resource{Type: t, Name: name}) }) {
			return false
		}
	}
	return true
}

// Authorize decides about a resource that a request names, and records a denial. The error is a
// *DeniedError.
func (g *Gate) Authorize(c *auth.Caller, request string, op auth.Operation, r auth.Resource) error {
	if g.Granted(c, op, r) {
		return nil
	}
	return g.deny(c, request, g.denial(c, op, r), g.ReportOnly())
}

// AuthorizeTopicDeletion requires Delete on the cluster, or both Delete and Describe on the topic.
func (g *Gate) AuthorizeTopicDeletion(c *auth.Caller, request, topic string) error {
	if g.Granted(c, auth.Delete, auth.Cluster()) {
		return nil
	}
	if !g.Granted(c, auth.Delete, auth.Topic(topic)) {
		return g.Authorize(c, request, auth.Delete, auth.Topic(topic))
	}
	return g.Authorize(c, request, auth.Describe, auth.Topic(topic))
}

// Enforce is Authorize for what changes security itself: it denies in report-only mode too.
func (g *Gate) Enforce(c *auth.Caller, request string, op auth.Operation, r auth.Resource) error {
	if g.Granted(c, op, r) {
		return nil
	}
	return g.deny(c, request, g.denial(c, op, r), false)
}

// denial describes an operation that was not granted.
func (g *Gate) denial(c *auth.Caller, op auth.Operation, r auth.Resource) *DeniedError {
	denied := &DeniedError{Principal: c.Principal, Operation: op, Resource: r}
	if c.UnknownGroups {
		inNoGroup := *c
		inNoGroup.UnknownGroups = false
		denied.UnknownGroups = g.Granted(&inNoGroup, op, r)
	}
	return denied
}

func (g *Gate) deny(c *auth.Caller, request string, denied *DeniedError, onlyReport bool) error {
	e := event(audit.Denial, c)
	e.Result, e.Request, e.Operation = audit.Denied, request, "superuser"
	if denied.Operation != 0 {
		e.Operation, e.Resource = denied.Operation.String(), denied.Resource.String()
	}
	if denied.UnknownGroups {
		e.Detail = unknownGroups
	}
	if onlyReport {
		e.Result = audit.WouldDeny
	}
	g.denials.WithLabelValues(e.Result).Inc()
	g.opts.Audit.Record(e)
	if onlyReport {
		return nil
	}
	return denied
}

// Changed records an administrative change that was authorized, and how it ended. What a node
// does for a client is recorded where the client asked for it.
func (g *Gate) Changed(c *auth.Caller, request, resource, detail string, err error) {
	if g == nil || c.Role == auth.Node {
		return
	}
	e := event(audit.Change, c)
	e.Result, e.Request, e.Resource, e.Detail = audit.OK, request, resource, detail
	if err != nil {
		e.Result, e.Error = audit.Failed, err.Error()
	}
	g.opts.Audit.Record(e)
}

// Record writes an event that no client has caused.
func (g *Gate) Record(e audit.Event) {
	if g != nil {
		g.opts.Audit.Record(e)
	}
}

// ChangedRoutinely records a successful change that is more likely an application's than an
// administrator's (see audit.Event.Routine).
func (g *Gate) ChangedRoutinely(c *auth.Caller, request string, r auth.Resource) {
	if g == nil || c.Role == auth.Node {
		return
	}
	e := event(audit.Change, c)
	e.Result, e.Request, e.Resource, e.Routine = audit.OK, request, r.String(), true
	g.opts.Audit.Record(e)
}

// Refused records credentials that something other than the gate has refused.
func (g *Gate) Refused(c *auth.Caller, why error) { _ = g.finish(c, why) }

func event(kind string, c *auth.Caller) audit.Event {
	return audit.Event{Kind: kind, Principal: c.Principal, Host: c.Host.String(), Entry: c.Entry, Mechanism: c.Mechanism}
}

// DeniedError says what a principal may not do.
type DeniedError struct {
	Principal string
	Operation auth.Operation // 0: it takes a superuser
	Resource  auth.Resource
	// UnknownGroups says that the only cause is a group's deny, which applies because the caller's groups are unknown.
	UnknownGroups bool
}

const unknownGroups = "its token does not tell its groups, so every group's deny applies (raftsman security check-token)"

func (e *DeniedError) Error() string {
	if e.Operation == 0 {
		return e.Principal + " is not a superuser (--super-users)"
	}
	resource := "the cluster"
	if e.Resource.Type != auth.ClusterType {
		resource = fmt.Sprintf("%s %.250q", e.Resource.Type, e.Resource.Name)
	}
	advice := " (raftsman acl create)"
	if e.UnknownGroups {
		advice = ": " + unknownGroups
	}
	return fmt.Sprintf("%s lacks the permission %s on %s%s", e.Principal, e.Operation, resource, advice)
}

// LoginError says why credentials are refused. It holds no secret, and the client may read it.
type LoginError struct{ Reason string }

func (e *LoginError) Error() string { return "authentication failed: " + e.Reason }
