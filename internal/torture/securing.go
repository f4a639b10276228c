package torture

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// securing takes a running cluster through the procedures of docs/operations/security.md, with the
// commands that an operator types.
type securing struct {
	*run
	cluster *local
	main    *client
}

// secureWhileRunning does all steps. The run's duration is shared out among the pauses around
// them, and faults happen only in these.
func (r *run) secureWhileRunning(ctx context.Context, cluster *local, main *client, faults []fault) error {
	s := securing{r, cluster, main}
	steps := []struct {
		name string
		do   func(context.Context) error
	}{
		{"restart with --secure --allow-plaintext --acl-report-only", s.permit},
		{"create a user with ACLs", cluster.createUser},
		{"move the clients to TLS and SCRAM", s.restartClients},
		{"restart to enforce", func(ctx context.Context) error { return s.rollingRestart(ctx, enforcing) }},
		{"check that plaintext and other topics are refused", s.checkEnforced},
		{"rotate the CA", s.rotate},
		{"give the clients the new CA", s.distributeCA},
		{"retire the previous CA", s.retire},
	}
	for i := 0; ; i++ {
		if err := r.underFaults(ctx, r.Duration/time.Duration(len(steps)+1), faults, uint64(i)); err != nil || i == len(steps) || r.failed() {
			return err
		}
		r.phase(steps[i].name)
		id := r.hist.Begin(history.Event{Op: history.Step, Text: steps[i].name})
		err := s.settle(ctx)
		if err == nil {
			err = steps[i].do(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			r.hist.End(id, history.Event{Is: history.Failed, Text: err.Error()})
			return nil // the checker reports it
		}
		r.hist.End(id, history.Event{Is: history.OK})
	}
}

// settle waits until every node is ready and every replica is in sync.
func (s securing) settle(ctx context.Context) error {
	return s.until(ctx, s.Recovery, func() error { return errors.Join(s.cluster.died(), s.recovered(ctx)) })
}

func (s securing) rollingRestart(ctx context.Context, to stage) error {
	for _, m := range s.cluster.nodes {
		if err := m.Halt(false, nil); err != nil {
			return err
		}
		m.stage = to
		if err := m.Start(); err != nil {
			return err
		}
		if err := errors.Join(s.cluster.awaitBootstrap(ctx, m), ctx.Err()); err != nil {
			return err
		}
		if err := s.settle(ctx); err != nil {
			return fmt.Errorf("after the restart of %s: %w", m, err)
		}
	}
	return nil
}

func (s securing) permit(ctx context.Context) error {
	if err := s.rollingRestart(ctx, permissive); err != nil {
		return err
	}
	return s.operateAsAdmin(s.cluster)
}

func (r *run) operateAsAdmin(cluster *local) error {
	admin, err := cluster.profile(enroll.Admin)
	if err != nil {
		return err
	}
	return r.operateAs(admin)
}

// restartClients has all clients read loadUser's settings, and connect anew.
func (s securing) restartClients(ctx context.Context) error {
	user, err := s.cluster.profile(loadUser)
	if err != nil {
		return err
	}
	return s.moveClients(ctx, s.main, user)
}

// checkEnforced asks each node what it must refuse now.
func (s securing) checkEnforced(ctx context.Context) error {
	user, err := s.cluster.profile(loadUser)
	if err != nil {
		return err
	}
	plain, err := webClient(profile.Profile{}, dial.TCP(httpTimeout))
	if err != nil {
		return err
	}
	defer plain.Close()
	for _, m := range s.cluster.nodes {
		if err := askFor(ctx, m, user, s.topic); err != nil {
			return fmt.Errorf("%s refuses the user: %w", m, err)
		}
		if err := askFor(ctx, m, user, offsetsTopic); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			return fmt.Errorf("%s does not deny a topic without an ACL: %v", m, err)
		}
		if err := askFor(ctx, m, profile.Profile{}, s.topic); err == nil || errors.As(err, new(*kerr.Error)) {
			return fmt.Errorf("%s answers Kafka requests in plaintext: %v", m, err)
		}
		if _, err := plain.Get(ctx, m.web, "/nodes", 1<<20); err == nil {
			return fmt.Errorf("%s answers HTTP requests in plaintext", m)
		}
	}
	return nil
}

// askFor asks one node for a topic's metadata, on a new connection.
func askFor(ctx context.Context, m *member, as profile.Profile, topic string) error {
	k, err := as.Kafka(dial.TCP(httpTimeout), kgo.SeedBrokers(m.kafka))
	if err != nil {
		return err
	}
	defer k.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, k.SeedBrokers()[0])
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errors.New("an answer about other topics")
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// previousCA is a copy of the file that clients trusted before the rotation.
func (s securing) previousCA() string { return filepath.Join(s.cluster.cfg.Dir, "previous-ca.pem") }

// rotate also restarts the clients, which must reach the nodes while they trust only the previous CA.
func (s securing) rotate(ctx context.Context) error {
	previous, err := os.ReadFile(filepath.Join(s.cluster.clientDir(loadUser), profile.CAFile))
	if err != nil {
		return err
	}
	if err := pki.WriteFile(s.previousCA(), previous); err != nil {
		return err
	}
	if _, err := s.cluster.command(ctx, "security", "rotate-ca"); err != nil {
		return err
	}
	user, err := s.cluster.profile(loadUser)
	if err != nil {
		return err
	}
	user.CA = s.previousCA()
	return s.moveClients(ctx, s.main, user)
}

func (s securing) distributeCA(ctx context.Context) error {
	bundle, err := s.cluster.command(ctx, "security", "ca")
	if err != nil {
		return err
	}
	for _, user := range []string{enroll.Admin, loadUser} {
		if err := pki.WriteFile(filepath.Join(s.cluster.clientDir(user), profile.CAFile), []byte(bundle)); err != nil {
			return err
		}
	}
	return errors.Join(s.operateAsAdmin(s.cluster), s.restartClients(ctx))
}

// retire also checks that the previous CA vouches for no node any more, and that the new one does.
func (s securing) retire(ctx context.Context) error {
	if _, err := s.cluster.command(ctx, "security", "retire-ca", "--yes"); err != nil {
		return err
	}
	outdated, err := s.cluster.profile(loadUser)
	if err != nil {
		return err
	}
	outdated.CA = s.previousCA()
	for _, m := range s.cluster.nodes {
		if err := askFor(ctx, m, outdated, s.topic); !errors.As(err, new(*tls.CertificateVerificationError)) {
			return fmt.Errorf("a client that trusts only the retired CA does not reject %s: %v", m, err)
		}
	}
	return s.restartClients(ctx)
}
