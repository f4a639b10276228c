package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/leftout"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	censusTimeout  = 5 * time.Second
	censusInterval = 5 * time.Second
	// censusPauses is how many times longer the pause after a slow census is than that census.
	censusPauses = 20
)

// takeCensus reads what the source has besides the selected topics, if that is due.
func (r *round) takeCensus(ctx context.Context) {
	began := time.Now()
	if began.Before(r.censusDue) {
		return
	}
	var last census.Census
	if r.census != nil {
		last = *r.census
	}
	reading, cancel := dial.WithTimeout(ctx, censusTimeout)
	defer cancel()
	next := census.Take(reading, r.client, last)
	if ctx.Err() != nil {
		return
	}
	principal := r.ownPrincipal(next)
	r.censusDue = time.Now().Add(max(censusInterval, censusPauses*time.Since(began)))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.census = &next
	r.principal = principal
}

// ownPrincipal returns that of the mirror's user. It is empty if it is unknown, or if the mirror has no login
// and so shares its principal with applications.
func (r *round) ownPrincipal(there census.Census) string {
	if r.mirror.Credentials == "" {
		return ""
	}
	return cmp.Or(there.Principal(), r.opts.Sources.Principal(r.mirror))
}

// comparison needs a census. It outlives the source, like the selected topics' settings.
func (r *round) comparison() leftout.Comparison {
	return leftout.Comparison{
		Census: *r.census, Selected: r.synced,
		Mirror: r.mirror, View: r.view, Brokers: r.opts.Replicas.Configs(r.view), Openness: r.opts.Openness,
	}
}

// lockouts returns the topics and groups that clients may use at the source without an ACL, and that no
// application could read or write here after a promotion.
func (t *term) lockouts(v *cluster.View, mirror string) (all []settingLoss) {
	there, principal := t.lastCensus(mirror)
	lacking := there.Openness().Beyond(t.opts.Openness)
	if lacking == (census.Openness{}) || t.opts.Openness.Unnamed || v.Policy() == nil {
		return nil
	}
	granted := applicationGrants(v.Policy(), principal)
	add := func(e report.Lost, resource auth.Resource) {
		if granted.Names(resource) {
			return
		}
		e.Kind = report.LostAccess
		e.Count = 1
		e.Lasting = true
		e.Message = fmt.Sprintf("no ACL here lets clients use %s %s, and %s", resource.Type, resource.Name, strings.Join(lacking.Explain(), "; also, "))
		all = append(all, settingLoss{Lost: e})
	}
	topics := activeTopics(v, mirror)
	for _, topic := range topics {
		add(report.Lost{Topics: []string{topic}}, auth.Topic(topic))
	}
	lacking.SuperUsers = false // their groups are mostly those of tools
	if lacking == (census.Openness{}) {
		return all
	}
	for _, g := range there.Groups {
		mirrored := slices.DeleteFunc(slices.Clone(g.Topics), func(topic string) bool {
			_, found := slices.BinarySearch(topics, topic)
			return !found
		})
		if len(mirrored) > 0 {
			add(report.Lost{Topics: mirrored, Group: g.Name}, auth.Group(g.Name))
		}
	}
	return all
}

// applicationGrants has the ACLs that allow others than the mirror's user to read or write.
func applicationGrants(all *auth.Policy, mirrorsUser string) *auth.Policy {
	allows := all.ACLs(auth.Filter{Permission: auth.Allow, Operation: auth.AnyOperation, Type: auth.AnyType, Pattern: auth.AnyPattern})
	allows = slices.DeleteFunc(allows, func(a auth.ACL) bool {
		return a.Principal == mirrorsUser || !slices.Contains([]auth.Operation{auth.Read, auth.Write, auth.All}, a.Operation)
	})
	return auth.NewPolicy(nil, allows, nil)
}

// lastCensus returns a zero census if there is none, and the principal of the mirror's user.
func (t *term) lastCensus(mirror string) (_ census.Census, principal string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.followers[mirror]; f != nil && f.census != nil {
		return *f.census, f.principal
	}
	return census.Census{}, ""
}
