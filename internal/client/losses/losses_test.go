package losses

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// stateOf reads OWNER:NAME=VALUE. The owners are the cluster c, the node n, the topics t and u, and the group g.
func stateOf(text string) State {
	s := State{Brokers: NewBrokers(), Topics: map[string]Settings{"t": {}}, Groups: map[string]Settings{"g": {}}}
	owners := map[string]Settings{"n": s.Brokers[0].Values, "c": s.Brokers[1].Values, "t": s.Topics["t"], "u": {}, "g": s.Groups["g"]}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, "dlq:", "g:errors.deadletterqueue.")) {
		owner, pair, _ := strings.Cut(word, ":")
		name, value, _ := strings.Cut(pair, "=")
		if owners[owner][name] = value; owner == "u" {
			s.Topics["u"] = owners["u"]
		}
	}
	return s
}

func TestBetween(t *testing.T) {
	f := func(before, after string, kind Kind, want string) {
		t.Helper()
		all := Between(stateOf(before), stateOf(after))
		if got := strings.Join(Describe(all), "\n"); len(all) == 0 != (want == "") || !strings.HasSuffix(got, want) || len(all) > 0 && all[0].Kind != kind {
			t.Errorf("got %v: %q, want %s: %q", all, got, kind, want)
		}
	}
	f("", "t:retention.ms=-1", "", "")
	f("t:retention.ms=-1", "", Records, "topic t may lose records: retention.ms goes from forever to 7d")
	f("u:segment.ms=1", "c:log.retention.hours=24", Records, "2 topics (t, u) may lose records: retention.ms goes from 7d to 1d")
	f("t:retention.ms=5", "t:retention.ms=5 c:log.retention.ms=1", "", "")
	f("n:log.retention.ms=-1", "n:log.retention.ms=-1 c:log.retention.ms=1000", Records, "from 7d to 1s")
	f("t:cleanup.policy=compact", "", Records, "from compact to delete")
	f("t:cleanup.policy=compact", "t:retention.ms=-1", "", "")
	f("", "t:cleanup.policy=compact,delete", Records, "from delete to compact,delete")
	f("t:cleanup.policy=compact t:min.compaction.lag.ms=1000", "t:cleanup.policy=compact", Records, "from 1s to 0")
	f("t:remote.storage.enable=true", "t:remote.storage.enable=true t:remote.log.copy.disable=true", Copies, "from false to true")
	f("", "t:remote.log.copy.disable=true", "", "")
	f("t:replication.factor=3", "t:replication.factor=1", Copies, "from 3 to 1")
	f("t:replication.factor=3", "", "", "")
	f("t:replication.factor=3 t:min.insync.replicas=2", "t:replication.factor=3", "", "")
	f("t:replication.factor=3 t:min.insync.replicas=3", "t:replication.factor=3", Copies, "from 3 to 1")
	f("t:deletion.protection.enable=true", "", Protection, "from true to false")
	f("c:delete.topic.enable=false", "", Protection, "topics can be deleted: delete.topic.enable goes from false to true")
	f("", "c:delete.topic.enable=false t:deletion.protection.enable=true", "", "")
	f("c:delete.topic.enable=false", "c:delete.topic.enable=false n:delete.topic.enable=true", "", "")
	f("", "c:offsets.retention.minutes=60", Offsets, "from 7d to 1h")

	f("", "t:max.compaction.lag.ms=1 t:segment.ms=1 t:max.message.bytes=9", "", "")
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact c:log.cleaner.max.compaction.lag.ms=1000", Records, "from forever to 1s")
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact t:min.cleanable.dirty.ratio=0.1", Records, "from 0.5 to 0.1")
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact t:internal.segment.bytes=1024", Records, "segment.bytes goes from 256MiB to 1KiB")
	f("t:remote.storage.enable=false", "t:remote.storage.enable=false t:remote.log.delete.on.disable=true", Records, "from false to true")
	f("t:errors.deadletterqueue.group.enable=true", "t:errors.deadletterqueue.group.enable=true c:message.max.bytes=1024", DeadLetters, "to 1KiB")
	f("t:errors.deadletterqueue.group.enable=true", "t:max.message.bytes=1024", DeadLetters, "to 1KiB")
	f("c:offsets.retention.minutes=2147483647", "", Offsets, "from forever to 7d")

	f("dlq:topic.name=a", "", DeadLetters, `topic.name goes from a to ""`)
	f("dlq:topic.name=a", "dlq:topic.name=b g:share.delivery.count.limit=2", "", "")
	f("dlq:topic.name=a dlq:copy.record.enable=true", "dlq:topic.name=a", DeadLetters, "from true to false")
	f("dlq:copy.record.enable=true", "", "", "")
	f("g:share.delivery.count.limit=9", "g:share.delivery.count.limit=9 c:group.share.max.delivery.count.limit=6", Jobs, "from 9 to 6")
	f("g:share.auto.offset.reset=earliest", "", Jobs, "from earliest to latest")
	f("g:share.auto.offset.reset=by_duration:P2D", "g:share.auto.offset.reset=by_duration:P1D", Jobs, "to by_duration:P1D")
	f("", "g:share.auto.offset.reset=by_duration:P1D", "", "")
}

func TestCuts(t *testing.T) {
	f := func(before, after string, want ...Cut) {
		t.Helper()
		var got []Cut
		for _, l := range Between(stateOf(before), stateOf(after)) {
			got = append(got, l.Cut)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f("", "t:retention.ms=90", Cut{Millis: 90, Bytes: -1})
	f("", "t:retention.bytes=5", Cut{Millis: -1, Bytes: 5})
	f("t:cleanup.policy=compact t:retention.ms=9 t:retention.bytes=5", "t:retention.ms=9 t:retention.bytes=5", Cut{Millis: 9, Bytes: 5})
	f("", "t:cleanup.policy=compact", AllRecords)
	f("t:min.compaction.lag.ms=9", "t:min.compaction.lag.ms=9 t:cleanup.policy=compact", Cut{Millis: 9, Bytes: -1})
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact t:delete.retention.ms=9", Cut{Millis: 9, Bytes: -1})
	f("t:remote.storage.enable=true", "t:remote.storage.enable=false", Cut{Evicted: true})
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact t:max.compaction.lag.ms=9 t:min.compaction.lag.ms=5", Cut{Millis: 5, Bytes: -1, OnceMillis: 9})
	f("t:cleanup.policy=compact", "t:cleanup.policy=compact t:segment.bytes=99", Cut{Bytes: -1, OnceBytes: 99})
	f("", "c:offsets.retention.minutes=2", Cut{Millis: 120_000, Bytes: -1})
}

func TestAnotherNodesDefault(t *testing.T) {
	before := stateOf("c:log.retention.ms=-1 t:retention.ms=-1")
	after := stateOf("c:log.retention.ms=-1")
	before.OtherNodes = []Settings{{"log.retention.ms": "1000"}}
	expect.That(Describe(Between(before, after))).Is(t, "[topic t may lose records: retention.ms goes from forever to 1s]")
}

func TestOwnAccess(t *testing.T) {
	acl := func(p auth.Permission, principal string, op auth.Operation, r auth.Resource) auth.ACL {
		return auth.ACL{Permission: p, Principal: principal, Host: auth.Wildcard, Operation: op, Type: r.Type, Name: r.Name, Pattern: auth.Literal}
	}
	me := auth.Standing{Caller: auth.Caller{Principal: "User:me", Host: netip.IPv6Loopback()}}
	all, mine := acl(auth.Allow, "User:*", auth.Alter, auth.Cluster()), acl(auth.Allow, "User:me", auth.All, auth.Cluster())
	lost := func(before, after []auth.ACL) string {
		return strings.Join(Describe(Between(State{Caller: &me, ACLs: before}, State{ACLs: after})), "\n")
	}
	expect.That(lost([]auth.ACL{all}, nil)).Is(t, "you (User:me) lose your own access: alter, describe on cluster")
	expect.That(lost([]auth.ACL{all, mine}, []auth.ACL{mine})).Is(t, "")
	expect.That(lost([]auth.ACL{mine}, []auth.ACL{mine, acl(auth.Deny, "User:*", auth.Create, auth.Cluster())})).Is(t, "you (User:me) lose your own access: create on cluster")
	me.AllowUnnamed = true
	expect.That(lost([]auth.ACL{all}, nil)).Is(t, "")
	expect.That(lost(nil, []auth.ACL{acl(auth.Allow, "User:a", auth.Read, auth.TransactionalID("x"))}) != "").Is(t, true)
	me.Super = true
	expect.That(lost(nil, []auth.ACL{acl(auth.Deny, "User:me", auth.All, auth.Cluster())})).Is(t, "")
}

func TestOverrides(t *testing.T) {
	f := func(before, after string) []string {
		next := stateOf(after)
		return Overrides(stateOf(before).Brokers, next.Brokers, next.Topics)
	}
	expect.That(f("", "t:retention.ms=5"), f("", "c:log.retention.ms=5 t:retention.ms=5 u:segment.ms=1")).Is(t, "[]", "[]")
	got := f("", "c:log.retention.hours=1 t:retention.ms=5 u:"+config.RemoteStorage+"=true")
	expect.That(len(got), strings.Contains(got[0], "retention.ms does not apply to topic t,")).Is(t, 1, true)
}
