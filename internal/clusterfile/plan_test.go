package clusterfile

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func stateOf(t *testing.T, text string) *state {
	s := newState()
	s.Document = *parse(t, text)
	s.brokers = s.brokers.With(config.DynamicDefaultBroker, s.cluster.config)
	return s
}

func planOf(t *testing.T, have, want string, prune bool) *Plan {
	t.Helper()
	p, refused := newPlan(parse(t, want), stateOf(t, have), Options{Prune: prune}, "me")
	expect.NoError(t, refused.err())
	return p
}

func withConfigs(cluster, topic string) string {
	return fmt.Sprintf("cluster: {config: {%s}}\ntopics: [{name: t, config: {%s}}]", cluster, topic)
}

func TestLosses(t *testing.T) {
	loses := func(have, want, loss string) {
		t.Helper()
		expect.That(planOf(t, have, want, false).Losses.Error()).Is(t, loss)
	}
	const own = "line 2: topic t may lose records: "
	loses(withConfigs("", ""), withConfigs("", "retention.ms: 7d"), "")
	loses(withConfigs("", ""), withConfigs("", "retention.ms: forever"), "")
	loses(withConfigs("", "retention.ms: 3d"), withConfigs("", "retention.ms: 0"), own+"retention.ms goes from 3d to 0")
	loses(withConfigs("", "retention.ms: forever"), withConfigs("log.retention.hours: 24", ""), own+"retention.ms goes from forever to 1d")
	loses(withConfigs("", "retention.ms: forever"), "topics: [{name: t}]", "")
	loses(withConfigs("", ""), withConfigs("", "retention.bytes: 1GiB"), own+"retention.bytes goes from unlimited to 1GiB")
	loses(withConfigs("", "cleanup.policy: compact"), withConfigs("", ""), own+"cleanup.policy goes from compact to delete")
	loses(withConfigs("", "cleanup.policy: compact"), withConfigs("", "cleanup.policy: compact, retention.ms: 1"), "")
	loses(withConfigs("", "cleanup.policy: compact"), withConfigs("", "cleanup.policy: compact, delete.retention.ms: 1h"), own+"delete.retention.ms goes from 1d to 1h")
	loses(withConfigs("", "remote.storage.enable: true"), withConfigs("", "remote.storage.enable: false"), own+"remote.storage.enable goes from true to false")
	loses(withConfigs("log.retention.ms: 3d", ""), "cluster: {config: {log.retention.ms: 1d}}", "line 1: topic t may lose records: retention.ms goes from 3d to 1d")
	loses(withConfigs("offsets.retention.minutes: 2d", ""), withConfigs("offsets.retention.minutes: 1d", ""), "line 1: groups may lose offsets: offsets.retention.minutes goes from 2d to 1d")
}

func TestOnlyAStatedValueLiftsAProtection(t *testing.T) {
	protected := withConfigs("delete.topic.enable: false", "deletion.protection.enable: true")
	same := planOf(t, protected, protected, false)
	expect.That(len(same.Changes()), len(same.Warnings)).Is(t, 0, 0)
	omitted := planOf(t, protected, withConfigs("", ""), true)
	expect.That(len(omitted.Changes()), len(omitted.Warnings)).Is(t, 0, 2)
	lifted := planOf(t, protected, withConfigs("delete.topic.enable: true", "deletion.protection.enable: false"), false)
	expect.That(len(lifted.Changes()), len(lifted.Losses), lifted.NeedsConsent).Is(t, 2, 2, false)
}

func TestOmissionNeedsConsent(t *testing.T) {
	f := func(have, want string, needs bool) {
		t.Helper()
		p := planOf(t, have, want, false)
		expect.That(len(p.Losses) > 0, p.NeedsConsent).Is(t, true, needs)
	}
	group := func(config string) string { return "groups: [{name: g, config: {" + config + "}}]" }
	f(group("errors.deadletterqueue.topic.name: dlq.g"), group(""), true)
	f(group("share.auto.offset.reset: earliest"), group(""), true)
	f(group("share.auto.offset.reset: earliest"), group("share.auto.offset.reset: latest"), false)
	const three = "topics: [{name: t, replication-factor: 3, config: {min.insync.replicas: 3}}]"
	f(three, "topics: [{name: t, config: {}}]", true)
	f(three, "topics: [{name: t, config: {min.insync.replicas: 2}}]", false)
	f(withConfigs("", "retention.ms: 30d"), withConfigs("", ""), false)
}

// Wherever a plan is interrupted, a topic has all of its old values or all of its new ones.
func TestNoStepMixesOldAndNewSettings(t *testing.T) {
	var documents []string
	for _, cluster := range []string{"", "log.retention.hours: 1", "log.retention.ms: 30d", "log.cleanup.policy: compact, log.retention.ms: 1s"} {
		for _, topic := range []string{"", "retention.ms: 30d", "cleanup.policy: delete", "cleanup.policy: compact, retention.ms: 1s"} {
			documents = append(documents, withConfigs(cluster, topic))
		}
	}
	inEffect := func(s *state) string {
		policy, _ := s.brokers.Topic(s.topics["t"].config, "cleanup.policy")
		retention, _ := s.brokers.Topic(s.topics["t"].config, "retention.ms")
		return policy.Value + " " + retention.Value
	}
	for _, have := range documents {
		for _, want := range documents {
			now, goal := stateOf(t, have), stateOf(t, want)
			before := inEffect(now)
			for _, stage := range planOf(t, have, want, false).stages() {
				alterations, _ := stage.(batches[alteration])
				for _, s := range alterations.steps {
					if now.alter(s.request); inEffect(now) != before && inEffect(now) != inEffect(goal) {
						t.Errorf("%s is between\n%s\nand\n%s", inEffect(now), have, want)
					}
				}
			}
			expect.That(maps.Equal(now.cluster.config, goal.cluster.config), now.topics["t"].config).Is(t, true, goal.topics["t"].config)
		}
	}
}

func (s *state) alter(a alteration) {
	values := s.cluster.config
	if a.ResourceType == kmsg.ConfigResourceTypeTopic {
		values = s.topics[a.ResourceName].config
	}
	for _, op := range a.Configs {
		if delete(values, op.Name); op.Value != nil {
			values[op.Name] = *op.Value
		}
	}
}

func TestPruning(t *testing.T) {
	const have = `
topics: [{name: t}]
users: [{name: admin}, {name: me}, {name: old}]
acls: [{deny: "User:a", topic: t, operation: read}, {allow: ["User:*", "User:me"], topic: t, operation: read}]`
	const want = `
topics: []
users: [{name: new}]
acls: [{allow: "User:*", topic: u, operation: read}, {deny: "User:a", topic: u, operation: read}]`
	summary := func(want string, prune bool) (lines []string) {
		for _, c := range planOf(t, have, want, prune).Changes() {
			lines = append(lines, fmt.Sprintf("%s %.4s,", c.Action, c.Name))
		}
		return lines
	}
	expect.That(summary(want, false)).Is(t, "[create deny, create allo, create new,]")
	expect.That(summary(want, true)).Is(t, "[create deny, delete old, create allo, delete allo, delete deny, create new,]")
	expect.That(summary("topics: []\nusers:", true)).Is(t, "[]")
}

func TestWarnings(t *testing.T) {
	warns := func(want, warning string) {
		t.Helper()
		got := planOf(t, "topics: [{name: two, replication-factor: 2}, {name: three, replication-factor: 3}]", want, true).Warnings
		if len(got) != min(len(warning), 1) || !strings.Contains(got.Error(), warning) {
			t.Errorf("got %q, want %q", got, warning)
		}
	}
	warns("users: []\nacls:", `line 2: acls has no value, so it is not managed; for none, write "acls: []"`)
	warns("topics: [{name: two, config: }]", `"config: {}"`)
	warns("topics: [{name: new, replication-factor: 2}]", "while either node is down")
	warns("topics: [{name: two, replication-factor: 2}]", "")
	warns("topics: [{name: three, replication-factor: 2}]", "keeps three replicas")
}

func TestEntriesWithoutEffectAreRefusedUnlessTheyExist(t *testing.T) {
	f := func(entry, cause string) {
		t.Helper()
		_, refused := newPlan(parse(t, entry), stateOf(t, "topics: []"), Options{}, "me")
		warnings := planOf(t, entry, entry, false).Warnings
		for _, got := range []Problems{refused, warnings} {
			if len(got) != min(len(cause), 1) || !strings.Contains(got.Error(), cause) {
				t.Errorf("got %q, want %q", got, cause)
			}
		}
	}
	f("acls: [{deny: 'User: a', topic: t, operation: read}]", "remove the space")
	f("acls: [{deny: 'User:a, User:b', topic: t, operation: read}]", "several principals")
	f("acls: [{deny: 'User:CN=a,O=b', topic: t, operation: read}]", "")
	f("acls: [{deny: 'user:a', topic: t, operation: read}]", "User:NAME")
	f("acls: [{deny: 'User:a', topic: 't*', operation: read}]", "prefixed: true")
	f("acls: [{deny: 'User:a', topic: t, operation: read, host: vm1}]", "IP address")
	f("acls: [{deny: 'User:a', group: g, operation: write}]", "does not apply")
	f("quotas: [{user: '*', producer-byte-rate: 1}]", "<default>")
	f("users: [{name: 'user:a'}]", `the name is "a"`)
}

func TestPasswordsAreComparedOverClosedConnections(t *testing.T) {
	var users []credential
	for i := range 40 {
		users = append(users, credential{fmt.Sprint(i), "old"})
	}
	closesOnce := map[string]*atomic.Bool{"19": {}, "39": {}} // by user, because the order of logins varies
	c := Cluster{LogIn: func(ctx context.Context, user, _, _ string) error {
		if closed := closesOnce[user]; ctx.Err() != nil || closed != nil && !closed.Swap(true) {
			return io.EOF
		}
		return kerr.SaslAuthenticationFailed
	}}
	s := newState()
	expect.NoError(t, c.comparePasswords(t.Context(), s, users, loginsAtOnce))
	for _, u := range users {
		expect.That(s.outdated[u.user]).Is(t, true)
	}
	c.LogIn = func(context.Context, string, string, string) error { return io.EOF }
	expect.That(c.comparePasswords(t.Context(), s, users, loginsAtOnce)).Is(t, io.EOF)
}

func TestOnlyPruningRemovesQuotasAndGroupSettings(t *testing.T) {
	const have = "quotas: [{user: a, producer-byte-rate: 1}]\ngroups: [{name: g, config: {consumer.session.timeout.ms: 1m}}]"
	const want = "quotas: []\ngroups: []"
	expect.That(planOf(t, have, want, false).Changes(), planOf(t, have, want, true).Removals()).Is(t, "[]", 2)
}

func TestOmissionDoesNotEndTiering(t *testing.T) {
	_, refused := newPlan(parse(t, withConfigs("", "remote.log.delete.on.disable: true")), stateOf(t, withConfigs("", "remote.storage.enable: true")), Options{}, "")
	expect.That(len(refused)).Is(t, 1)
}

func TestLossesOfGroupsAndReplicas(t *testing.T) {
	const have = "topics: [{name: t, replication-factor: 3}]\ngroups: [{name: g, config: {errors.deadletterqueue.topic.name: dlq.a}}]"
	for want, loss := range map[string]string{
		"groups: [{name: g, config: {share.retry.backoff.ms: 5s}}]": "line 1: group g may drop rejected",
		"groups: []": "group g may drop rejected",
		"\ntopics: [{name: t, replication-factor: 1}]": "line 2: topic t may keep fewer copies",
	} {
		if got := planOf(t, have, want, true).Losses; !strings.Contains(got.Error(), loss) {
			t.Errorf("%s: got %q", want, got)
		}
	}
}

func TestPruningIsLimitedToPrefixes(t *testing.T) {
	const have = `
users: [{name: a-app}, {name: b-app}]
groups: [{name: a-g, config: {share.retry.backoff.ms: 1s}}, {name: b-g, config: {share.retry.backoff.ms: 1s}}]
quotas: [{user: a-app, producer-byte-rate: 1}, {user: b-app, client-id: a-c, producer-byte-rate: 1}, {user: <default>, producer-byte-rate: 1}]
acls: [{allow: "User:b-app", topic: a-t, operation: read}, {allow: "User:a-app", topic: [b-t, "*"], cluster: true, operation: describe}]`
	p, refused := newPlan(parse(t, "{users: [], groups: [], quotas: [], acls: []}"), stateOf(t, have), Options{Prune: true, Prefixes: []string{"a-", "k"}}, "")
	var kinds []string
	for _, c := range p.Changes() {
		kinds = append(kinds, c.Kind)
	}
	expect.That(refused.err(), kinds, p.removedACLs[auth.Allow][0].request.Name).Is(t, nil, "[group quota user acl]", "a-t")
}

func TestCallerCanFinishThePlan(t *testing.T) {
	f := func(principal, want, refusal, loss string) {
		t.Helper()
		have := stateOf(t, `acls: [{allow: "`+principal+`", cluster: true, operation: [alter, alter-configs]}]`)
		have.caller = &auth.Standing{Caller: auth.Caller{Principal: "User:CN=ci"}}
		p, refused := newPlan(parse(t, want), have, Options{Prune: true}, "")
		for _, c := range [][2]string{{refused.Error(), refusal}, {p.Losses.Error(), loss}} {
			if !strings.Contains(c[0], c[1]) || c[1] == "" && c[0] != "" {
				t.Errorf("got %q, want %q", c[0], c[1])
			}
		}
	}
	const newUser = "\nusers: [{name: new}]"
	f("User:CN=ci", "acls: []"+newUser, "", "")
	f("User:CN=ci", `acls: [{deny: "User:*", topic: t, operation: read}]`+newUser, "", "")
	f("User:CN=ci", `acls: [{deny: "User:*", cluster: true, operation: alter-configs}]`+"\nquotas: [{user: a, producer-byte-rate: 1}]", "takes alter-configs on cluster", "lose your own access")
	f("User:*", "acls: []", "", "lose your own access")
	f("User:*", "acls: []"+newUser, "takes alter on cluster", "lose your own access")
	f("User:CN=ci", `acls: [{deny: "User:*", cluster: true, operation: alter}]`+newUser, "takes alter on cluster", "lose your own access")
}
