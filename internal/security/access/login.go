package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/security/audit"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/sasl"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// Entry points, as the audit log names them.
const (
	EntryKafka        = "kafka"
	EntryKafkaGateway = "kafka-gateway"
	EntryHTTP         = "http"
	EntryHTTPGateway  = "http-gateway"
)

// Origin is what the transport knows of a caller. Gateways pass it on as JSON, which can't carry
// the identity of a node or a gateway.
type Origin struct {
	Entry     string     `json:"entry"`
	Host      netip.Addr `json:"host"`
	Encrypted bool       `json:"encrypted,omitempty"`
	// Renewal says that the connection has logged in before.
	Renewal bool `json:"renewal,omitempty"`
	// Anonymous says that the port serves callers without credentials.
	Anonymous bool `json:"anonymous,omitempty"`
	// PlaintextMechanisms are those that the port offers without TLS. Default: those of SCRAM.
	PlaintextMechanisms []string `json:"-"`
	// Of a verified certificate.
	Subject      string       `json:"subject,omitempty"`       // pki.LegacyName
	KafkaSubject string       `json:"kafka_subject,omitempty"` // pki.DistinguishedName; gateways of 0.2.0 omit it
	CommonName   string       `json:"common_name,omitempty"`
	NotAfter     time.Time    `json:"not_after,omitzero"`
	Identity     pki.Identity `json:"-"`
	// ClusterCA says that the nodes' built-in CA has signed the certificate, and not another that is trusted.
	ClusterCA bool `json:"cluster_ca,omitempty"`
	// BadCertificate says why the caller's certificate could not be verified.
	BadCertificate string `json:"bad_certificate,omitempty"`
}

// NewOrigin describes the other end of a connection. remote is its HOST:PORT.
func NewOrigin(entry, remote string, peer tlsnet.Peer, anonymous bool) Origin {
	addr, _ := netip.ParseAddrPort(remote) // without an address no ACL for some hosts applies
	o := Origin{Entry: entry, Host: addr.Addr().Unmap().WithZone(""), Encrypted: peer.Encrypted, Anonymous: anonymous, Identity: peer.Identity}
	if cert := peer.Certificate; cert != nil {
		o.Subject, o.CommonName, o.NotAfter = pki.LegacyName(cert), cert.Subject.CommonName, cert.NotAfter
		o.KafkaSubject = pki.DistinguishedName(cert)
		o.ClusterCA = peer.ClusterCA && pki.NamesBuiltInIssuer(cert) // a gateway may trust a company's CA too
	}
	if peer.BadCertificate != nil {
		o.Anonymous, o.BadCertificate = false, peer.BadCertificate.Error()
	}
	return o
}

// Known reports whether the caller needs no further credentials.
func (o Origin) Known() bool { return o.Anonymous || !o.NotAfter.IsZero() }

// Caller returns a caller from the origin.
func (o Origin) Caller(principal, mechanism string) auth.Caller {
	return auth.Caller{Principal: principal, Host: o.Host, Entry: o.Entry, Mechanism: mechanism}
}

// Authenticator logs the clients of a Kafka listener in. Its errors are *LoginError,
// *MechanismError, or wrap ErrUnavailable.
type Authenticator interface {
	// Implicit logs in a client that does not use SASL: by its certificate, or as anonymous.
	Implicit(ctx context.Context, from Origin) (auth.Caller, error)
	// Begin starts a SASL exchange.
	Begin(ctx context.Context, from Origin, mechanism string) (Exchange, error)
}

// Exchange is one SASL login, for one goroutine.
type Exchange interface {
	// Step answers the client's next message. The caller is not nil once it has logged in. After
	// that, or after an error, the exchange is over.
	Step(ctx context.Context, message []byte) (reply []byte, caller *auth.Caller, err error)
	// Close releases what the exchange holds.
	Close()
}

// steps is an Exchange that holds nothing.
type steps func(ctx context.Context, message []byte) ([]byte, *auth.Caller, error)

func (f steps) Step(ctx context.Context, message []byte) ([]byte, *auth.Caller, error) {
	return f(ctx, message)
}

func (steps) Close() {}

// MechanismError refuses a SASL mechanism.
type MechanismError struct{ Offered []string }

func (e *MechanismError) Error() string {
	return "unsupported SASL mechanism: use " + strings.Join(e.Offered, ", ")
}

// mechanisms leaves out those that would send a secret in plaintext, unless the port offers them.
func (g *Gate) mechanisms(from Origin) []string {
	if !from.Encrypted && from.PlaintextMechanisms != nil {
		return from.PlaintextMechanisms
	}
	offered := []string{auth.ScramSHA256, auth.ScramSHA512}
	if from.Encrypted {
		if offered = append(offered, auth.Plain); g.opts.Tokens != nil {
			offered = append(offered, auth.OAuthBearer)
		}
	}
	return offered
}

// Implicit implements Authenticator.
func (g *Gate) Implicit(_ context.Context, from Origin) (auth.Caller, error) {
	if from.Identity.Role != auth.Client {
		c := from.Caller(from.Identity.Principal(), auth.Certificate)
		c.Role = from.Identity.Role
		if err := g.Check(&c); err != nil {
			return c, g.finish(&c, err)
		}
		return c, nil // the cluster's own traffic is not recorded
	}
	c, err := from.Caller(auth.Anonymous, ""), error(nil)
	switch {
	case !from.NotAfter.IsZero():
		c, err = g.certificateCaller(from)
	case from.BadCertificate != "":
		c.Mechanism, err = auth.Certificate, errors.New(from.BadCertificate)
	case !from.Anonymous:
		err = errors.New("the client presented no credentials")
	}
	return c, g.finish(&c, err)
}

// Begin implements Authenticator.
func (g *Gate) Begin(_ context.Context, from Origin, mechanism string) (Exchange, error) {
	if exchange := g.delegation(from, mechanism); exchange != nil {
		return exchange, nil
	}
	if offered := g.mechanisms(from); !slices.Contains(offered, mechanism) {
		refused := &MechanismError{offered}
		_ = g.finish(new(from.Caller(auth.Anonymous, "")), refused) // for the record
		return nil, refused
	}
	var scram *sasl.Scram
	var incarnation uint64 // of the user whose verifier scram has
	began := g.opts.Now().UnixMilli()
	return steps(func(ctx context.Context, message []byte) (reply []byte, _ *auth.Caller, err error) {
		c, policy := from.Caller(auth.Anonymous, mechanism), g.opts.Policy()
		switch {
		case policy == nil:
			err = fmt.Errorf("%w: it has no metadata yet", ErrUnavailable)
		case mechanism == auth.Plain:
			var user, password string
			if user, password, err = sasl.ParsePlain(message); err == nil {
				err = g.password(ctx, &c, user, password)
			}
		case mechanism == auth.OAuthBearer:
			var authzid, token string
			if authzid, token, err = sasl.ParseBearer(message); err == nil {
				err = g.token(ctx, &c, authzid, token)
			}
		case scram == nil:
			if scram, reply, err = sasl.First(mechanism, message, policy.Verifier); err == nil {
				incarnation = policy.Users[scram.User].Incarnation()
				return reply, nil, nil
			}
		default:
			c.Principal, c.Incarnation = claimed(policy, scram.User), incarnation
			reply, err = scram.Final(message)
		}
		c.Since = began
		g.bound(&c)
		if err := g.finish(&c, err); err != nil {
			return nil, nil, err
		}
		return reply, &c, nil
	}), nil
}

// claimed is the principal for the record of a login. A name that no user has is left out: it is
// often a password in the wrong field.
func claimed(p *auth.Policy, user string) string {
	if _, known := p.Users[user]; !known {
		return auth.UserPrefix + "<unknown>"
	}
	return auth.UserPrefix + user
}

func (g *Gate) bound(c *auth.Caller) {
	if end := g.opts.Now().Add(g.opts.MaxSession); g.opts.MaxSession > 0 && (c.Expires.IsZero() || end.Before(c.Expires)) {
		c.Expires = end
	}
}

func (g *Gate) password(ctx context.Context, c *auth.Caller, user, password string) error {
	policy := g.opts.Policy()
	if policy == nil {
		return fmt.Errorf("%w: it has no metadata yet", ErrUnavailable)
	}
	c.Principal, c.Incarnation = claimed(policy, user), policy.Users[user].Incarnation()
	return g.passwords.check(ctx, policy, c, user, password)
}

func (g *Gate) token(ctx context.Context, c *auth.Caller, authzid, token string) error {
	if g.opts.Tokens == nil {
		return errors.New("this node takes no tokens (--oauth-jwks-url)")
	}
	who, err := g.opts.Tokens.Verify(ctx, token, g.opts.Now())
	switch {
	case errors.Is(err, oauth.ErrNoKeys):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case err != nil:
		return err
	case authzid != "" && authzid != who.User:
		return sasl.ErrAuthorization
	}
	c.Principal, c.Groups, c.Expires, c.Token = auth.UserPrefix+who.User, who.Groups, who.Expires, who.ID
	c.UnknownGroups = who.Groups == nil && g.opts.Tokens.ReadsGroups()
	return auth.CheckUserName(who.User)
}

// finish ends every login: it makes the last checks, records the result, and returns the error
// for the client.
func (g *Gate) finish(c *auth.Caller, err error) error {
	if err == nil {
		err = g.Check(c)
	}
	e := event(audit.Login, c)
	e.Result = audit.OK
	if err != nil {
		e.Result, e.Error = audit.Failed, err.Error()
	}
	g.logins.WithLabelValues(cmp.Or(c.Mechanism, "none"), e.Result).Inc()
	g.opts.Audit.Record(e)
	if _, refused := errors.AsType[*LoginError](err); err == nil || refused || errors.Is(err, ErrUnavailable) {
		return err
	}
	return &LoginError{err.Error()}
}
