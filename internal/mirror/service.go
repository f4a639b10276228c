// Package mirror is the control plane of mirroring. Package copier moves the records.
//
//	Service    operators' requests, on any node                 service.go, status.go, peers.go
//	term       the controller's goroutines                      lead.go
//	follower   the controller's rounds for one mirror           follower.go, topics.go, promotion.go
//	planner    the local topics that the source's ones call for plan.go
//
// switch.go and seal.go have one cluster's part of a switch; see package switchover. recopy.go serves package recopy.
// settings_check.go refuses what would lose records by this cluster's settings.
// facts.go collects the input of package loss, for the status and for promotions.
//
// A promotion takes these steps. Each is in etcd before the next begins, so any controller can continue.
//
//  1. An operator sets Mirror.Promote.
//  2. The selected topics become "promoting".
//  3. The controller waits until nothing would be lost, and sets Promotion.Decided. This is one write,
//     which fails if the mirror's key has changed, so a resume cancels either all or nothing.
//  4. The topics become "promoted", and their leaders open them.
//  5. The controller removes Mirror.Promote. If that had no patterns, it sets Mirror.Promoted.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/broker"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/mirror/copier"
	"github.com/raftsman/raftsman/internal/mirror/offsets"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/security/audit"
)

// probeTimeout bounds an attempt to identify a source.
const probeTimeout = 10 * time.Second

var errSelf = errors.New("the source is this cluster itself: give the address of another cluster")

// Options configure a Service.
type Options struct {
	Self      int32
	ClusterID string // as Kafka clients see it
	// Openness is what this node allows without an ACL.
	Openness census.Openness

	Sources      source.Connector
	Store        *cluster.Store
	Net          peers.Transport
	Peers        *peers.Directory
	Replicas     *replica.Manager
	Broker       *broker.Broker
	Copier       *copier.Copier
	Offsets      *offsets.Service
	Coordinators *transactions.Manager
	Logger       *slog.Logger
	Audit        func(audit.Event)
}

// A Service manages mirrors from any node. Its errors wrap cluster.ErrMirrorUnknown, ErrMirrorExists,
// ErrInvalidMirror, ErrMirrorBusy, a report.Refusal, or an error of the store.
type Service struct {
	opts Options
	term atomic.Pointer[term] // nil unless this node is the controller
}

// New registers the service's handlers, so the network must not have started.
func New(opts Options) *Service {
	s := &Service{opts: opts}
	s.listen(opts.Net)
	return s
}

// Create defines a mirror. It refuses a source that is unsuitable, but not one that is only unreachable.
func (s *Service) Create(ctx context.Context, name string, m cluster.Mirror, acceptLoss bool) error {
	if s.opts.Store.View().MirrorLevel() == nil && m.Validate() == nil {
		if err := s.probe(ctx, m); errors.Is(err, errSelf) || errors.Is(err, source.ErrTooOld) {
			return fmt.Errorf("create mirror %s: %w: %w", name, cluster.ErrInvalidMirror, err)
		}
		if err := s.checkCreation(ctx, name, m, acceptLoss); err != nil {
			return err
		}
	}
	rev, err := s.opts.Store.CreateMirror(ctx, name, m)
	return s.changed(ctx, "create", name, rev, err)
}

// Update changes a mirror's definition. change may be called more than once.
func (s *Service) Update(ctx context.Context, name string, change func(*cluster.Mirror), acceptLoss bool) error {
	if err := s.checkOverrides(ctx, name, change, acceptLoss); err != nil {
		return err
	}
	return s.edit(ctx, "update", name, change)
}

// Pause stops the copying of records and metadata.
func (s *Service) Pause(ctx context.Context, name string) error {
	return s.edit(ctx, "pause", name, func(m *cluster.Mirror) { m.Paused = true })
}

// Resume ends a pause, and cancels a promotion that is not yet decided.
func (s *Service) Resume(ctx context.Context, name string) error {
	rev, err := s.opts.Store.EditMirror(ctx, name, func(m *cluster.Mirror) error {
		if m.Paused, m.Promote = false, nil; m.Promoted {
			return fmt.Errorf("%w: the mirror is promoted, and that cannot be undone", cluster.ErrMirrorBusy)
		}
		return nil
	})
	return s.changed(ctx, "resume", name, rev, err)
}

// Promote asks the controller for a promotion, and does not wait for it. It adds to a waiting promotion.
func (s *Service) Promote(ctx context.Context, name string, p cluster.Promotion) error {
	s.await(ctx, func(v *cluster.View) bool { return !v.Mirrors[name].Decided() })
	if err := s.checkPromotion(ctx, name, p); err != nil {
		return err
	}
	if !p.Force {
		s.refreshACLs(ctx, name)
	}
	return s.edit(ctx, "promote", name, func(m *cluster.Mirror) {
		if covered := m.Decided() && (len(m.Promote.Topics) == 0 || slices.Equal(m.Promote.Topics, p.Topics)); !covered {
			m.Promote = &p
		}
	})
}

// Delete removes a mirror that has no unpromoted topics. It removes no data.
func (s *Service) Delete(ctx context.Context, name string) error {
	rev, err := s.opts.Store.DeleteMirror(ctx, name)
	return s.changed(ctx, "delete", name, rev, err)
}

func (s *Service) edit(ctx context.Context, verb, name string, change func(*cluster.Mirror)) error {
	rev, err := s.opts.Store.EditMirror(ctx, name, func(m *cluster.Mirror) error { change(m); return nil })
	return s.changed(ctx, verb, name, rev, err)
}

func (s *Service) changed(ctx context.Context, verb, name string, rev int64, err error) error {
	if err != nil {
		return fmt.Errorf("%s mirror %s: %w", verb, name, err)
	}
	s.opts.Store.CatchUp(ctx, rev)
	return nil
}

func (s *Service) await(ctx context.Context, cond func(*cluster.View) bool) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CatchUpWait)
	defer cancel()
	_, _ = s.opts.Store.WaitFor(ctx, cond) // writes compare revisions, so an older view is harmless
}

// connect returns a client that fails quickly, because the next round tries again.
func (s *Service) connect(ctx context.Context, m cluster.Mirror) (*kgo.Client, error) {
	return s.opts.Sources.Connect(m, kgo.WithContext(ctx), kgo.RequestRetries(max(3, len(m.From))), kgo.MetadataMinAge(roundInterval/4),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
}

// probe says why this node cannot copy from a mirror's source.
func (s *Service) probe(ctx context.Context, m cluster.Mirror) error {
	ctx, cancel := dial.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client, err := s.connect(ctx, m)
	if err != nil {
		return err
	}
	defer client.Close()
	id, err := source.Identify(ctx, client)
	if err != nil {
		return explainTimeout(err, m)
	}
	return s.checkSource(id, m.ClusterID)
}

// explainTimeout replaces the error of a client that probeTimeout has closed.
func explainTimeout(err error, m cluster.Mirror) error {
	if errors.Is(err, kgo.ErrClientClosed) {
		return fmt.Errorf("the cluster at %s did not respond within %v", strings.Join(m.From, ","), probeTimeout)
	}
	return err
}

// checkSource compares a source's cluster id with the expected one, if there is one.
func (s *Service) checkSource(id, expected string) error {
	switch {
	case id == s.opts.ClusterID:
		return errSelf
	case expected != "" && id != expected:
		return fmt.Errorf("the source's cluster id is %s, not %s: correct the mirror's address, or force its promotion", id, expected)
	}
	return nil
}
