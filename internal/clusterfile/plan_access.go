package clusterfile

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// credential is a user's new password. An empty one stands for a random one.
type credential struct{ user, password string }

func (p *planner) planAccess() {
	p.checkOpenAccess()
	if p.want.users != nil {
		p.planUsers()
	}
	if p.have.unsecured && len(p.want.acls) > 0 {
		p.refused.addf(slices.Min(slices.Collect(maps.Values(p.want.acls))), "the cluster runs without security, so it has no ACLs: start it with --secure, or remove the section acls")
	} else if p.want.acls != nil {
		p.planACLs()
	}
	for _, entity := range union(p.want.quotas, p.have.quotas, byPath) {
		p.planQuota(entity)
	}
}

// protected reports whether pruning a user or its ACLs could lock the operator out.
func (p *planner) protected(user string) bool {
	c := p.have.caller
	return user == enroll.Admin || user == p.caller || c != nil && !c.Super && c.Is(auth.UserPrefix+user)
}

func (p *planner) protectedGroup(group string) bool {
	c := p.have.caller
	return c != nil && !c.Super && slices.Contains(c.Groups, group)
}

func (p *planner) planUsers() {
	for _, name := range union(p.want.users, p.have.users, cmp.Compare) {
		want, listed := p.want.users[name]
		s := step[credential]{Change{Kind: "user", Name: name}, want.line, credential{name, want.password}}
		_, exists := p.have.users[name]
		if listed {
			p.objectTo(want.line, userinput.CheckNewUser(name), exists || p.want.forced[name])
		}
		switch {
		case !listed && p.prunes(name) && !p.protected(name):
			s.Action = remove
			p.removedUsers = append(p.removedUsers, s)
			continue
		case !exists && want.password == "":
			s.Action = create
			p.Warnings.addf(want.line, "user %s cannot log in until it has a password: add password-file or password-env", name)
		case !exists:
			s.Action = create
		case p.have.outdated[name]:
			s.Action, s.Details = set, []string{"password"}
		case want.password != "" && p.have.unsecured:
			p.Warnings.addf(0, "the cluster runs without security, so passwords cannot be compared: they are stored again, and not listed as changes")
		default:
			continue
		}
		p.passwords = append(p.passwords, s)
	}
}

func (p *planner) planACLs() {
	p.addedACLs, p.removedACLs = map[auth.Permission][]step[auth.ACL]{}, map[auth.Permission][]step[auth.ACL]{}
	kept := 0
	for _, a := range union(p.want.acls, p.have.acls, byPrincipal) {
		line, listed := p.want.acls[a]
		group, isGroup := strings.CutPrefix(a.Principal, auth.GroupPrefix)
		_, exists := p.have.acls[a]
		if listed {
			p.checkACL(a, line, exists)
		}
		switch {
		case !exists:
			p.result.acls[a] = line
			p.addedACLs[a.Permission] = append(p.addedACLs[a.Permission], step[auth.ACL]{Change{create, "acl", a.String(), nil}, line, a})
		case listed:
		case !p.Prune:
			kept++
		case !p.prunesACL(a):
		case p.protected(strings.TrimPrefix(a.Principal, auth.UserPrefix)), isGroup && p.protectedGroup(group):
			p.Warnings.addf(0, "the ACLs of %s are never pruned; raftsman acl delete deletes them", a.Principal)
		default:
			delete(p.result.acls, a)
			p.removedACLs[a.Permission] = append(p.removedACLs[a.Permission], step[auth.ACL]{Change{remove, "acl", a.String(), nil}, 0, a})
		}
	}
	if kept > 0 {
		p.Warnings.addf(0, "the cluster keeps ACLs that are not in the file (%d); --prune deletes them, and with --dry-run lists them", kept)
	}
}

func (p *planner) checkACL(a auth.ACL, line int, exists bool) {
	err := userinput.CheckACL(a)
	readsGroups := p.have.caller != nil && p.have.caller.ReadsGroups
	if err == nil && userinput.ForGroup(a) && !readsGroups {
		err = userinput.ErrGroupsIgnored
	}
	p.objectTo(line, err, exists || p.want.forced[a])
}

// objectTo refuses an entry that would have no effect, as the commands do. It only warns of one that is
// tolerated: the file forces it, or the cluster has it already.
func (p *planner) objectTo(line int, err error, tolerated bool) {
	switch {
	case err == nil:
	case tolerated:
		p.Warnings.addf(line, "%w", err)
	default:
		p.refused.addf(line, "%w", err)
	}
}

func (p *planner) planQuota(entity auth.Entity) {
	want, listed := p.want.quotas[entity]
	from, to := p.have.quotas[entity].limits, want.limits
	if len(to) > 0 {
		p.objectTo(want.line, userinput.CheckEntity(entity), maps.Equal(from, to) || p.want.forced[entity])
	}
	if !listed && !p.prunesQuota(entity) || maps.Equal(from, to) {
		return
	}
	s := step[kmsg.AlterClientQuotasRequestEntry]{Change: Change{set, "quota", entity.Path(), differences(limitTexts(from), limitTexts(to))}, line: want.line}
	if !listed {
		s.Action = remove
	}
	for _, part := range entity.Parts() {
		if part.Default {
			s.request.Entity = append(s.request.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type})
		} else if part.Present {
			s.request.Entity = append(s.request.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: &part.Name})
		}
	}
	for _, name := range union(from, to, cmp.Compare) {
		s.request.Ops = append(s.request.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: to[name], Remove: to[name] == 0})
	}
	p.quotas = append(p.quotas, s)
}

func limitTexts(limits auth.Limits) settings {
	texts := settings{}
	for name, rate := range limits {
		texts[quotaKey(name)] = rateText(name, rate)
	}
	return texts
}
