// Package acls copies the topic, group and transactional-id ACLs of a mirror's source.
//
// A mirror changes only the ACLs under its own keys. Those that a former primary has kept become its own
// when their topics begin to follow (adopt.go). A change that would also affect promoted topics, or topics
// outside the mirror, is made with one ACL per topic (narrow.go).
package acls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/audit"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Sync makes the mirror's ACLs follow the source's, if m asks for that and has the source's cluster
// id. It calls record for each change.
//
// arriving are the topics that the caller wants to create next, or the sealed ones that it wants to follow. All
// must wait after an error, or after a finding of that severity without a subject. With a subject, only that topic must.
func Sync(ctx context.Context, client *kgo.Client, store *cluster.Store, name string, m cluster.Mirror, arriving []string, allowUnnamed bool, record func(audit.Event)) ([]report.Finding, error) {
	if !m.ACLs || m.ClusterID == "" || len(arriving) == 0 && scopeOf(store.View(), name, m, nil).finished() {
		return nil, nil
	}
	listed, err := list(ctx, client, m)
	if err != nil {
		return explain(err)
	}
	v, origin := store.View(), cluster.ACLOrigin{Mirror: name, ClusterID: m.ClusterID}
	if now := v.Mirrors[name]; now.Promote != nil { // it may have begun during the listing
		m.Promote, m.Switch = now.Promote, now.Switch
	}
	topics := scopeOf(v, name, m, arriving)
	topics.allowUnnamed = allowUnnamed
	if match := topics.adoptable(v, listed); match != nil {
		if err := store.AdoptACLs(ctx, origin, match); err != nil {
			return nil, fmt.Errorf("take over the local ACLs: %w", err)
		}
		v = store.View()
	}
	p := newPlan(topics, listed, v.MirroredACLs(origin), v.OtherACLs(origin))
	findings := p.report(v)
	for _, s := range p.steps() {
		errs, rev := store.SetMirroredACLs(ctx, origin, s.acls, s.keep)
		for i, a := range s.acls {
			if errs[i] == nil {
				record(event(name, a, s.keep))
			}
		}
		if err = cmp.Or(errs...); err == nil {
			err = store.AwaitRevision(ctx, rev)
		}
		if err != nil {
			return findings, fmt.Errorf("store the source's ACLs: %w", err)
		}
	}
	return findings, nil
}

// Check changes nothing. It returns the findings that Sync would have, and the ACLs that the mirror would then
// have. The mirror need not exist.
func Check(ctx context.Context, client *kgo.Client, v *cluster.View, name string, m cluster.Mirror) ([]report.Finding, map[auth.ACL]bool, error) {
	if !m.ACLs {
		return nil, nil, nil
	}
	listed, err := list(ctx, client, m)
	if err != nil {
		found, err := explain(err)
		return found, nil, err
	}
	origin := cluster.ACLOrigin{Mirror: name, ClusterID: m.ClusterID}
	p := newPlan(scopeOf(v, name, m, nil), listed, v.MirroredACLs(origin), v.OtherACLs(origin))
	return p.report(v), p.want, nil
}

// list returns all of the source's ACLs in order, or none.
func list(ctx context.Context, client *kgo.Client, m cluster.Mirror) (all []auth.ACL, err error) {
	shard := client.RequestSharded(ctx, clientutil.AllACLs())[0]
	if shard.Err != nil {
		return nil, shard.Err
	}
	resp := shard.Resp.(*kmsg.DescribeACLsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	// The same broker must confirm the cluster id, because an address may lead to another cluster by now.
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, client.Broker(int(shard.Meta.NodeID)))
	if err != nil {
		return nil, err
	}
	if id := *cmp.Or(metadata.ClusterID, new("")); m.ClusterID != "" && id != m.ClusterID {
		return nil, fmt.Errorf("the source has cluster id %q, not %q: correct the mirror's address", id, m.ClusterID)
	}
	all = clientutil.ACLsOf(resp)
	slices.SortFunc(all, auth.ACL.Compare)
	return slices.Compact(all), nil
}

// explain turns the errors of a listing that need an operator into findings.
func explain(err error) ([]report.Finding, error) {
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return []report.Finding{warning("acls-source-unsecured", "", "the source has no authorizer, so no ACL is copied or removed: create the ACLs that applications need here")}, nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return []report.Finding{{
			Severity: report.Error, Code: "acls-unreadable",
			Message: "the source's ACLs cannot be listed, so neither they nor new topics are copied: allow the mirror's user to describe the source cluster, or use --acls=false",
		}}, nil
	}
	return nil, fmt.Errorf("list the source's ACLs: %w; if the source does not support that, use --acls=false", err)
}

func event(mirror string, a auth.ACL, created bool) audit.Event {
	e := audit.Event{
		Kind: audit.Change, Result: audit.OK, Principal: "Mirror:" + mirror, Entry: "mirror",
		Request: kmsg.DeleteACLs.Name(), Resource: auth.Cluster().String(), Detail: a.String(),
	}
	if created {
		e.Request = kmsg.CreateACLs.Name()
	}
	return e
}
