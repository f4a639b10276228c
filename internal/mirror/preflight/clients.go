package preflight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/mirror/acls"
	"github.com/raftsman/raftsman/internal/mirror/leftout"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// These checks find what applications rely on at the source, apart from records.

// account returns all that the mirror would leave out. It follows the other checks.
func (in *inspection) account(selected source.Cluster) report.LeftOut {
	c := leftout.Comparison{
		Census: in.census, Selected: selected,
		Mirror: in.mirror, View: in.View, Brokers: in.Brokers, Openness: in.Openness, Arriving: in.arriving,
	}
	in.findings = append(in.findings, c.Withheld()...)
	for _, g := range in.census.Groups {
		if g.Type == "share" {
			in.addf(report.Note, "share-group", g.Name, "from Kafka, only a share group's start offsets and settings are copied: acknowledged records above them are delivered again")
		}
	}
	return append(c.LeftOut(), c.Recreated(in.transactionalIDs)...)
}

func (in *inspection) checkTransactions(ctx context.Context) error {
	in.addf(report.Note, "producer-state", "", "producer ids and sequences do not carry over: restart all clients when they move, and let producers finish at the source first to avoid duplicates")
	listed, err := in.admin.ListTransactions(ctx, nil, nil)
	in.transactionalIDs = slices.Sorted(maps.Keys(listed))
	if len(listed) > 0 {
		in.addf(report.Warning, "transactional-ids", "", "transactional ids are not copied: a transaction cannot be resumed here, and a producer here does not fence one at the source; stop those producers cleanly before they move")
	}
	return err
}

func (in *inspection) checkACLs(ctx context.Context) error {
	found, arriving, err := acls.Check(ctx, in.client, in.View, in.name, in.mirror)
	in.arriving = arriving
	for _, f := range found {
		in.addf(f.Severity, f.Code, f.Subject, "%s", f.Message)
	}
	return err
}

// checkTokens only counts the tokens, because the response holds their secrets.
func (in *inspection) checkTokens(ctx context.Context) error {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, in.client)
	if err != nil || !kversion.FromApiVersionsResponse(versions).HasKey(int16(kmsg.DescribeDelegationToken)) {
		return err
	}
	tokens, err := in.admin.DescribeDelegationTokens(ctx)
	if len(tokens) > 0 {
		in.addf(report.Warning, "delegation-tokens", "", "raftsman has no delegation tokens, and the source has at least %d; give those clients SCRAM users, certificates or OAuth", len(tokens))
	}
	if errors.Is(err, kerr.DelegationTokenAuthDisabled) {
		return nil
	}
	if errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
		if _, err := uuid.Parse(in.sourceID); err == nil {
			return nil // raftsman has such cluster ids, and no tokens
		}
		return errors.New("the source lists them only after a login")
	}
	return err
}
