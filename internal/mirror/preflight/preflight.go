// Package preflight tells an operator what a mirror would need, and what would not carry over. It changes
// nothing in either cluster.
package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// timeout keeps a check within the time that an HTTP response may take.
const timeout = 25 * time.Second

// A Target is the cluster that would hold the copy.
type Target struct {
	View          *cluster.View
	DefaultFactor int16 // 0 depends on the number of nodes
	LargestBatch  int32
	Brokers       config.Brokers
	Openness      census.Openness
	Sources       source.Connector
	// CheckNodes reports, as errors, the nodes that cannot use a source.
	CheckNodes func(context.Context, cluster.Mirror) []report.Finding
}

// An inspection is one run of Check.
type inspection struct {
	Target
	name   string
	mirror cluster.Mirror
	client *kgo.Client
	admin  *kadm.Client
	topics []*topic

	sourceID string // the source's cluster id

	// Each of these is set by one of the concurrent checks.
	census           census.Census
	arriving         map[auth.ACL]bool
	transactionalIDs []string

	mu       sync.Mutex
	findings []report.Finding
}

// Check inspects a mirror's source. It fails with cluster.ErrInvalidMirror or ErrMirrorExists if the
// definition would be refused; all other problems are findings.
func (t Target) Check(ctx context.Context, name string, m cluster.Mirror) (report.Preflight, error) {
	if err := cmp.Or(t.View.MirrorLevel(), cluster.ValidateMirrorName(name)); err != nil {
		return report.Preflight{}, fmt.Errorf("%w: %w", cluster.ErrInvalidMirror, err)
	}
	if err := t.View.CanCreateMirror(name, m); err != nil {
		return report.Preflight{}, err
	}
	if _, exists := t.View.Mirrors[name]; exists {
		return report.Preflight{}, fmt.Errorf("%s: %w", name, cluster.ErrMirrorExists)
	}
	ctx, cancel := dial.WithTimeout(ctx, timeout)
	defer cancel()
	in := &inspection{Target: t, name: name, mirror: m, findings: append([]report.Finding{}, t.CheckNodes(ctx, m)...)}
	p, err := in.run(ctx)
	if err != nil {
		in.addf(report.Error, "source-unreadable", "", "%v; check the source's brokers and their advertised listeners", err)
	}
	slices.SortFunc(in.findings, func(a, b report.Finding) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Message, b.Message))
	})
	p.Topics, p.Findings = append([]report.PlannedTopic{}, p.Topics...), in.findings
	return p, nil
}

func (in *inspection) run(ctx context.Context) (p report.Preflight, err error) {
	if slices.ContainsFunc(in.findings, func(f report.Finding) bool { return f.Severity == report.Error }) {
		return p, nil
	}
	in.client, err = in.Sources.Connect(in.mirror, kgo.WithContext(ctx), kgo.RequestRetries(max(3, len(in.mirror.From))), kgo.MetadataMinAge(250*time.Millisecond))
	if err != nil {
		return p, err
	}
	defer in.client.Close()
	in.admin = kadm.NewClient(in.client)
	described, err := source.Describe(ctx, in.client, in.mirror)
	if err != nil {
		return p, err
	}
	in.sourceID = described.ID
	in.selectTopics(described.Topics)
	if strings.EqualFold(in.mirror.Config[tiered], "true") {
		if err := in.View.StoreAgreed(); err != nil {
			in.addf(report.Error, "not-tiered", "", "the topics cannot be tiered here: %v", err)
		}
	}
	var checks sync.WaitGroup
	for subject, check := range map[string]func(context.Context) error{
		"sizes": in.measure, "first batches": in.checkRecords, "transactional ids": in.checkTransactions,
		"ACLs": in.checkACLs, "delegation tokens": in.checkTokens, "exclusions": in.checkExclusions,
	} {
		checks.Go(func() { in.unchecked(subject, check(ctx)) })
	}
	in.census = census.Take(ctx, in.client, census.Census{})
	checks.Wait()
	p = in.plan()
	p.LeftOut = in.account(described)
	p.ClusterID = described.ID
	return p, nil
}

// unchecked reports a check that failed, so that its silence is not taken for a good result.
func (in *inspection) unchecked(subject string, err error) {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	switch {
	case err == nil || errors.Is(err, kerr.SecurityDisabled):
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		in.addf(report.Note, "unchecked", subject, "not checked: allow the mirror's user describe and describe-configs on the source cluster")
	case errors.Is(err, kgo.ErrClientClosed) || errors.Is(err, context.DeadlineExceeded):
		in.addf(report.Note, "unchecked", subject, "not checked: the source did not respond within %s", timeout)
	default:
		in.addf(report.Note, "unchecked", subject, "not fully checked: %v", err)
	}
}

func (in *inspection) addf(severity report.Severity, code, subject, format string, args ...any) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.findings = append(in.findings, report.Finding{Severity: severity, Code: code, Subject: subject, Message: fmt.Sprintf(format, args...)})
}
