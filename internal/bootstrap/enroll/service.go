package enroll

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	upkeepEvery = time.Second
	// complainAfter is how long upkeep may fail before that is logged, and between two messages.
	complainAfter = time.Minute
)

// ServiceOptions are those of a node that has its id.
type ServiceOptions struct {
	Self  int32
	Store *cluster.Store
	Gate  *access.Gate
	// SuperUsers and Flags are this node's, as in State.
	SuperUsers []string
	Flags      map[string]string
	// Plaintext is set if the node can talk to nodes that are not secured.
	Plaintext bool
	// RebuildDelay is how long a node may be down before its replicas are rebuilt; negative: for ever.
	RebuildDelay time.Duration
	// ClientDir gets the administrator's settings, with the addresses in Addresses.
	ClientDir string
	Addresses profile.Profile
	// AdminPassword is the new administrator's. Default: a random one.
	AdminPassword string
	// OnBootstrap is called once, when this node has secured the cluster. The token is empty
	// without the built-in CA. It may be nil.
	OnBootstrap func(JoinToken)
	// CheckEtcd can refuse a node's first secured start. It is called when etcd has answered, and may be nil.
	CheckEtcd func(context.Context) error
}

// Service keeps a node's certificate current, and answers for the CA. It is safe for concurrent use.
type Service struct {
	ServiceOptions
	creds  *Credentials
	client *adminclient.Client

	changing  sync.Mutex                    // held while the authority or the certificate changes
	authority atomic.Pointer[pki.Authority] // nil: this node does not hold the CA's key
	published *tlsnet.Material              // to ClientDir and the embedded etcd; belongs to Run
	downSince map[int32]time.Time           // of the holders that are not registered; belongs to Run
}

// NewService does nothing before Establish.
func NewService(creds *Credentials, opts ServiceOptions) (*Service, error) {
	s := &Service{ServiceOptions: opts, creds: creds, client: adminclient.Once(creds.Keyring.Dial(creds.Dial, tlsnet.Target{}))}
	if !creds.BuiltIn() {
		return s, nil
	}
	authority, err := creds.Dir.Authority()
	s.authority.Store(authority)
	return s, err
}

// Establish returns when the certificate has the node's id. At a node's first secured start it
// needs etcd, and marks the data directory for good.
func (s *Service) Establish(ctx context.Context) error {
	if id := s.creds.NodeID(); id != s.Self && (id != 0 || !s.creds.BuiltIn()) {
		return fmt.Errorf("the certificate is that of node %d, and this is node %d: check --tls-cert and --node-id", id, s.Self)
	}
	if s.creds.Dir.Secured() && s.creds.NodeID() == s.Self {
		return os.RemoveAll(s.creds.Dir.restore()) // a crash may have left it
	}
	for told := false; ; told = true {
		err := s.establish(ctx)
		if _, refused := errors.AsType[*Error](err); !errors.Is(err, cluster.ErrUnavailable) && !errors.Is(err, cluster.ErrFrozen) || refused {
			return err
		}
		if why := s.Store.View().Frozen; why != "" && s.creds.restore != nil {
			return fmt.Errorf("this data directory has met another cluster (%s): empty it and etcd, and repeat backup restore-security", why)
		}
		if !told {
			s.creds.Logger.Warn("a node's first secured start needs etcd and the CA; waiting for them", "err", err)
		}
		if err := pace.Sleep(ctx, upkeepEvery); err != nil {
			return err
		}
	}
}

func (s *Service) establish(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	v, err := s.Store.WaitFor(wait, func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd && v.Meta != nil })
	if err != nil {
		return cluster.ErrUnavailable
	}
	if err := v.CheckSecurityLevel(); err != nil {
		return fmt.Errorf("%w; until then start this node without --secure", err)
	}
	if s.CheckEtcd != nil {
		if err := s.CheckEtcd(ctx); err != nil {
			return err
		}
	}
	if others := s.unsecured(v); len(others) > 0 && !s.Plaintext {
		return fmt.Errorf("nodes %v run without security, and could not reach this one: add --allow-plaintext until every node is secured", others)
	}
	if err := s.restore(ctx, v); err != nil {
		return err
	}
	if s.creds.NodeID() != s.Self {
		if s.creds.Bootstrap && s.authority.Load() != nil && v.Security != nil && !s.holds(recordOf(v)) {
			return s.securedBefore(*v.Security) // no holder would accept a certificate from this node's new CA
		}
		if err := s.renew(ctx, v); err != nil {
			return err
		}
	}
	var token *JoinToken
	if s.creds.Bootstrap && (!s.creds.BuiltIn() || s.authority.Load() != nil) {
		if token, err = s.bootstrap(ctx); err != nil {
			return err
		}
	} else if v.Security == nil && !s.creds.BuiltIn() {
		s.creds.Logger.Warn("this cluster has no administrator yet", "do", "start one node with --bootstrap, or name one with --super-users")
	}
	if err := pki.WriteFile(s.creds.Dir.marker(), []byte("This node runs only with security on. See docs/operations/security.md.\n")); err != nil {
		return err
	}
	if token != nil && s.OnBootstrap != nil {
		s.OnBootstrap(*token)
	}
	return os.RemoveAll(s.creds.Dir.restore())
}

// unsecured lists the other registered nodes that have no certificate.
func (s *Service) unsecured(v *cluster.View) []int32 {
	return slices.DeleteFunc(slices.Clone(v.NodeIDList()), func(id int32) bool { return id == s.Self || !v.Nodes[id].Security.Expires.IsZero() })
}

// Run renews the certificate and follows the CA until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var failing time.Time
	for {
		jobs.Certificate.Begin(s.creds.Board, nil)
		err := s.upkeep(ctx)
		jobs.Certificate.Note(s.creds.Board, nil, err)
		switch {
		case err == nil:
			failing = time.Time{}
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) > complainAfter:
			failing = time.Now()
			s.creds.Logger.Warn("cannot keep this node's certificate current; retrying", "do", "raftsman security status", "err", err)
		}
		if pace.Sleep(ctx, upkeepEvery) != nil {
			return
		}
	}
}

func (s *Service) upkeep(ctx context.Context) (err error) {
	if s.creds.BuiltIn() {
		err = s.follow(ctx)
	}
	if m := s.creds.Keyring.Material(); m != s.published {
		if failed := s.publish(m); failed != nil {
			return errors.Join(err, failed)
		}
		s.published = m
	}
	return err
}

// follow brings this node up to the record in etcd, and the record up to the cluster.
func (s *Service) follow(ctx context.Context) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	v := s.Store.View()
	record, lost := recordOf(v), s.lostHolders(v, time.Now())
	if err := s.adoptNext(record); err != nil {
		return err
	}
	own, generation := s.authority.Load(), pki.GenerationOf(s.creds.Keyring.Material().Leaf)
	lacksKey := slices.Contains(record.Holders, s.Self) && !s.holds(record)
	if lacksKey || generation < record.Generation || own != nil && generation < own.Generation || s.creds.outdated(s.Self) {
		if err := s.renew(ctx, v); err != nil {
			return err
		}
	}
	if own = s.authority.Load(); !s.holds(record) || v.Source != cluster.SourceEtcd || v.Frozen != "" {
		return nil
	}
	if own.Generation == record.Generation && slices.Equal(record.Holders, chooseHolders(v, record.Holders, lost, s.Self)) {
		return nil
	}
	_, err := s.Store.EditSecurity(ctx, func(r *cluster.Security) error {
		if r.Generation < own.Generation { // etcd has lost it
			s.describe(r, own)
		}
		r.Holders = chooseHolders(v, r.Holders, lost, s.Self)
		return nil
	})
	return err
}

func recordOf(v *cluster.View) cluster.Security {
	if v.Security == nil {
		return cluster.Security{}
	}
	return *v.Security
}

// holds reports whether this node can sign for the current CA.
func (s *Service) holds(record cluster.Security) bool {
	own := s.authority.Load()
	return own != nil && own.Generation >= record.Generation
}

// describe makes a record that of an authority.
func (s *Service) describe(r *cluster.Security, a *pki.Authority) {
	if r.By == 0 {
		r.By, r.Since = s.Self, time.Now().UTC().Truncate(time.Second)
	}
	r.Generation, r.Fingerprint, r.Rotating = a.Generation, a.Fingerprint(), a.Previous != ""
}

// adoptNext finishes a step of a rotation that etcd has accepted from this node.
func (s *Service) adoptNext(record cluster.Security) error {
	name := s.creds.Dir.nextAuthority()
	next, err := readAuthority(name)
	if err != nil || next == nil || record.Generation < next.Generation {
		return err
	}
	if next.Generation == record.Generation && next.Fingerprint() == record.Fingerprint {
		if err := s.adopt(next); err != nil {
			return err
		}
	}
	return os.Remove(name)
}

func (s *Service) adopt(a *pki.Authority) error {
	if err := writeAuthority(s.creds.Dir.authority(), a); err != nil {
		return err
	}
	s.authority.Store(a)
	return nil
}

// renew gets a new certificate and key: from this node's own CA, or from a holder.
func (s *Service) renew(ctx context.Context, v *cluster.View) error {
	if s.holds(recordOf(v)) {
		if err := s.creds.Dir.IssueLocally(s.authority.Load(), s.Self, s.creds.Hosts); err != nil {
			return err
		}
		return s.creds.Keyring.Reload()
	}
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	var issued Issued
	if err := s.askHolder(ctx, PathEnroll, Enrollment{Node: s.Self, Hosts: s.creds.Hosts, Request: request}, &issued); err != nil {
		return err
	}
	chain, err := pki.ParseCertificates([]byte(issued.Chain))
	if err != nil {
		return err
	}
	if pki.GenerationOf(chain[0]) < pki.GenerationOf(s.creds.Keyring.Material().Leaf) {
		return fmt.Errorf("%w: a holder of the CA is behind", cluster.ErrUnavailable)
	}
	if issued.Authority != nil {
		if err := issued.Authority.Validate(); err != nil {
			return err
		}
		if err := s.adopt(issued.Authority); err != nil {
			return err
		}
	}
	if err := s.creds.Dir.Install(key, issued); err != nil {
		return err
	}
	return s.creds.Keyring.Reload()
}

// askHolder asks the other holders of the CA in turn, until one of them can answer.
func (s *Service) askHolder(ctx context.Context, path string, in, out any) error {
	v := s.Store.View()
	holders := recordOf(v).Holders
	last := errors.New("none is registered")
	ask := holders
	if path == PathEnroll { // the key may be left only on a decommissioned node, or where an operator has put it
		ask = slices.Concat(holders, slices.DeleteFunc(v.NodeIDList(), func(id int32) bool {
			return slices.Contains(holders, id) || v.Nodes[id].Security.Generation == 0 && v.Wishes[id].State != cluster.WishDecommissioned
		}))
	}
	for _, id := range ask {
		if n, registered := v.Nodes[id]; registered && id != s.Self {
			last = post(ctx, s.client, n.HTTP, path, in, out)
			if e, ok := in.(Enrollment); ok && last == nil && e.Token == "" { // a joining node has its own clock
				issued := out.(*Issued)
				if last = issued.CheckDates(); last != nil {
					*issued = Issued{}
				}
			}
			if refused, ok := errors.AsType[*Error](last); last == nil || ok && refused.Status != http.StatusServiceUnavailable {
				return last
			}
		}
	}
	return fmt.Errorf("%w: no node that holds the CA's key (%v) answers: %v", cluster.ErrUnavailable, holders, last)
}
