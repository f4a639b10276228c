package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/mirror/acls"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// These checks find what applications rely on at the source, apart from records.

func (in *inspection) checkGroups(ctx context.Context) error {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, in.client)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		in.judgeGroup(g)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (in *inspection) judgeGroup(g kmsg.ListGroupsResponseGroup) {
	switch strings.ToLower(cmp.Or(g.GroupType, g.ProtocolType)) {
	case "share":
		in.addf(report.Note, "share-group", g.Group, "only a share group's start offsets are copied: acknowledged records above them are delivered again, and its settings must be set here with raftsman group config set")
	case "streams":
		in.addf(report.Warning, "streams-group", g.Group, "raftsman does not have the streams group protocol; restart the application with group.protocol=classic")
	}
}

func (in *inspection) checkTransactions(ctx context.Context) error {
	in.addf(report.Note, "producer-state", "", "producer ids and sequences do not carry over: restart all clients when they move, and let producers finish at the source first to avoid duplicates")
	listed, err := in.admin.ListTransactions(ctx, nil, nil)
	if len(listed) > 0 {
		in.addf(report.Warning, "transactional-ids", "", "transactional ids are not copied (%s): a transaction cannot be resumed here, and a producer here does not fence one at the source; stop those producers cleanly before they move", some(slices.Collect(maps.Keys(listed))))
	}
	return err
}

func (in *inspection) checkUsers(ctx context.Context) error {
	// An empty list means all users. So does a null one, but Kafka never responds if it denies that.
	req := kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{}}
	resp, err := req.RequestWith(ctx, in.client)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		if _, exists := in.View.Policy().Users[r.User]; !exists && r.ErrorCode == 0 {
			in.addf(report.Warning, "user-missing", r.User, "this SCRAM user does not exist here, and passwords cannot be copied; run raftsman user create")
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (in *inspection) checkACLs(ctx context.Context) error {
	found, err := acls.Check(ctx, in.client, in.View, in.name, in.mirror)
	for _, f := range found {
		in.addf(f.Severity, f.Code, f.Subject, "%s", f.Message)
	}
	return err
}

func (in *inspection) checkQuotas(ctx context.Context) error {
	quotas, err := in.admin.DescribeClientQuotas(ctx, false, nil)
	var entities []string
	for _, q := range quotas {
		here := in.View.Policy().Quotas[entityOf(q.Entity)]
		if here == nil || slices.ContainsFunc(q.Values, func(v kadm.ClientQuotaValue) bool { return here[v.Key] == 0 }) {
			entities = append(entities, q.Entity.String())
		}
	}
	if len(entities) > 0 {
		in.addf(report.Warning, "quotas", "", "quotas are not copied (%s); use raftsman quota set", some(entities))
	}
	return err
}

func entityOf(components kadm.ClientQuotaEntity) (e auth.Entity) {
	for _, p := range e.Parts() {
		for _, c := range components {
			switch {
			case c.Type != p.Type:
			case c.Name == nil:
				*p.Selector = auth.Default()
			default:
				*p.Selector = auth.Named(*c.Name)
			}
		}
	}
	return e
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

// some lists the first few names. It sorts them.
func some(names []string) string {
	const shown = 5
	if slices.Sort(names); len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
