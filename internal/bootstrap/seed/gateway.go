package seed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const (
	gatewayLifetime = 365 * 24 * time.Hour
	followEvery     = 2 * time.Second
)

// Gateway gets a gateway its certificate with the client's Secret, and keeps it current.
type Gateway struct {
	Client
	Name   string
	Hosts  []string
	Dir    enroll.Dir // for the certificate and the CAs
	Logger *slog.Logger

	// Of the certificate in Dir.
	clusterID  string
	generation int64
	validFrom  time.Time
	renewAt    time.Time
}

// Enroll returns when Dir has a current certificate, or ctx has ended.
func (g *Gateway) Enroll(ctx context.Context) error {
	return retry(ctx, g.Logger, "cannot get or check the gateway's certificate; retrying", func() error { return g.renew(ctx) })
}

// Run replaces the certificate at half its lifetime and when the CA changes, until ctx ends.
func (g *Gateway) Run(ctx context.Context) {
	for pace.Sleep(ctx, followEvery) == nil {
		_ = g.Enroll(ctx) // it fails only when ctx has ended
	}
}

func (g *Gateway) renew(ctx context.Context) error {
	answers := g.Ask(ctx)
	member, err := Member(answers, "")
	switch {
	case err != nil:
		return err
	case member.Addr == "":
		for _, a := range answers {
			err = errors.Join(err, fmt.Errorf("%s: %w", a.Addr, cmp.Or(a.Err, errors.New("it has not joined a cluster yet"))))
		}
		return err
	case member.ClusterID == g.clusterID && member.Generation <= g.generation && time.Now().Before(g.renewAt) && !time.Now().Before(g.validFrom):
		return nil
	}
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	var issued enroll.Issued
	want := enroll.CertificateRequest{Name: g.Name, Hosts: g.Hosts, TTLSeconds: int64(gatewayLifetime.Seconds()), Request: request}
	if err := g.call(ctx, member.Addr, PathGateway, want, &issued); err != nil {
		return fmt.Errorf("%s: %w", member.Addr, err)
	}
	chain, err := pki.ParseCertificates([]byte(issued.Chain))
	if err != nil {
		return err
	}
	if err := issued.CheckDates(); err != nil {
		return fmt.Errorf("%s: %w", member.Addr, err)
	}
	if err := g.Dir.Install(key, issued); err != nil {
		return err
	}
	g.clusterID, g.generation, g.renewAt = member.ClusterID, pki.GenerationOf(chain[0]), chain[0].NotAfter.Add(-gatewayLifetime/2)
	g.validFrom = chain[0].NotBefore
	return nil
}
