package kafka

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

var update = flag.Bool("update", false, "write the manual's table of APIs, and testdata/decisions.txt")

// problemsOf returns what a declaration leaves undecided, and the decisions that contradict each other.
func problemsOf(d *declaration) (problems []string) {
	for field, value := range reflect.ValueOf(*d).Fields() {
		if field.Tag.Get("optional") == "" && value.IsZero() {
			problems = append(problems, field.Name+" is undecided")
		}
	}
	if len(problems) > 0 {
		return problems
	}
	require := func(holds bool, problem string) {
		if !holds {
			problems = append(problems, problem)
		}
	}
	takesRequest := func(req kmsg.Request) bool { return req == nil || req.Key() == d.handler.key }
	require(takesRequest(d.audit.request), "audit is that of another API")
	require(takesRequest(d.refusal.request), "refusal is that of another API")
	require(d.versions.min <= d.versions.max, "versions are empty")
	require(d.versions.max <= kmsg.RequestForKey(d.handler.key).MaxVersion(), "versions exceed those of kmsg")
	require(d.route.to != 0, "route has no destination")
	require(!d.rule.beforeLogin || d.route.to == toGateway, "a gateway must handle logins itself")
	require(d.audit == notAudited || !d.route.repeatable, "a gateway must not repeat a change")
	showsGroup := d.rule.group == auth.Describe || d.rule.group == auth.Delete
	require(!showsGroup || d.confirm != trustLeader, "a response that shows a group's state must confirm the leader")
	if d.route.to == ToCoordinator {
		require(d.route.key != nil && d.route.errorCode != nil, "route to a coordinator needs a key and an errorCode")
	}
	if d.route.to == ToCoordinator || d.confirm != notForGroups {
		require(d.refusal.build != nil, "a request for a coordinator needs a refusal")
	}
	return problems
}

func TestDeclarationsAreComplete(t *testing.T) {
	previous := int16(-1)
	for i, d := range declarations {
		if d.handler.start == nil {
			t.Errorf("declaration %d of the list: handler is undecided", i+1)
			continue
		}
		name := kmsg.NameForKey(d.handler.key)
		for _, problem := range problemsOf(d) {
			t.Errorf("%s: %s", name, problem)
		}
		if d.handler.key <= previous {
			t.Errorf("%s is listed twice, or out of order", name)
		}
		previous = d.handler.key
	}
}

func TestEachDecisionIsRequired(t *testing.T) {
	f := func(field string, omit func(*declaration)) {
		t.Helper()
		d := heartbeatAPI
		omit(&d)
		expect.That(problemsOf(&d)).Is(t, []string{field + " is undecided"})
	}
	f("handler", func(d *declaration) { d.handler = handler{} })
	f("versions", func(d *declaration) { d.versions = versionRange{} })
	f("shape", func(d *declaration) { d.shape = nil })
	f("area", func(d *declaration) { d.area = "" })
	f("rule", func(d *declaration) { d.rule = rule{} })
	f("audit", func(d *declaration) { d.audit = nil })
	f("route", func(d *declaration) { d.route = route{} })
	f("refusal", func(d *declaration) { d.refusal = nil })
	f("confirm", func(d *declaration) { d.confirm = 0 })
	f("minority", func(d *declaration) { d.minority = nil })
}

// A gateway learns from the code in a response that a coordinator has moved.
func TestRoutesFindTheCodeOfARefusal(t *testing.T) {
	for _, d := range declarations {
		if d.route.to != ToCoordinator {
			continue
		}
		for version := d.versions.min; version <= d.versions.max; version++ {
			req := kmsg.RequestForKey(d.handler.key)
			if d.handler.key == kmsg.AddPartitionsToTxn.Int16() && version >= 4 {
				continue // a refusal has the code in another place than a coordinator's response
			}
			fill(reflect.ValueOf(req).Elem())
			req.SetVersion(version)
			body := Refuse(req, kerr.NotCoordinator).AppendTo(nil)
			if got := CoordinatorCode(req, body); got != kerr.NotCoordinator.Code {
				t.Errorf("%s version %d: got code %d", kmsg.NameForKey(req.Key()), version, got)
			}
			if got := CoordinatorCode(req, nil); got != 0 {
				t.Errorf("%s version %d: got code %d from no bytes", kmsg.NameForKey(req.Key()), version, got)
			}
		}
	}
}

// Few decisions show in a response. In one table a reviewer sees them side by side, and none changes unnoticed.
func TestDeclaredDecisions(t *testing.T) {
	const file = "testdata/decisions.txt"
	var table strings.Builder
	for _, d := range declarations {
		fmt.Fprintf(&table, "%-38s%s\n", kmsg.NameForKey(d.handler.key), strings.Join(decisionsOf(d), ", "))
	}
	if *update {
		expect.NoError(t, os.WriteFile(file, []byte(table.String()), 0o644))
	}
	recorded, err := os.ReadFile(file)
	expect.NoError(t, err)
	if string(recorded) != table.String() {
		t.Errorf("%s is outdated: run go test ./internal/kafka -run TestDeclared -update, and review the difference", file)
	}
}

func decisionsOf(d *declaration) (words []string) {
	note := func(holds bool, word string) {
		if holds {
			words = append(words, word)
		}
	}
	note(d.rule.beforeLogin, "before login")
	note(d.rule.anyCaller, "any caller")
	for _, resource := range []auth.ResourceType{auth.TopicType, auth.GroupType, auth.TransactionalIDType, auth.ClusterType} {
		operation := d.rule.operation(resource)
		note(operation != 0, fmt.Sprint(operation, " ", resource))
	}
	note(d.audit != notAudited, "audited")

	req := kmsg.RequestForKey(d.handler.key)
	fill(reflect.ValueOf(req).Elem())
	route := RouteOf(req)
	destinations := map[Destination]string{toGateway: "at gateway", ToAnyNode: "to any node", ToCoordinator: "to coordinator", ToCustomRoute: "custom route"}
	note(true, destinations[route.To])
	note(d.route.otherwise != 0, "else "+destinations[d.route.otherwise])
	note(route.Key.Type == TransactionKey, "by transactional id")
	note(route.Transactional, "on the producer's link")
	note(route.Timeout > 0, "waits for members")
	note(route.Repeatable, "repeatable")

	note(d.confirm == confirmLeader, "confirms leader")
	note(d.confirm == trustLeader, "trusts leader")
	note(d.minority.showsSettings, "shows settings")
	note(d.minority.unserved != nil, "may be unserved")
	note(d.minority.redirect != nil, "redirects")
	note(d.minority.misleads != nil, "may mislead")
	note(d.frame == largeFrame, "large frame")
	note(d.frame == pooledFrame, "pooled frame")
	note(d.byteQuota != "", d.byteQuota)
	note(d.listsAll, "lists all")
	return words
}

func TestCoordinatorsLearnWhetherToConfirm(t *testing.T) {
	r := newRig(t, nil)
	for key, want := range map[kmsg.Key]bool{kmsg.OffsetFetch: true, kmsg.Heartbeat: false} {
		x := r.unserved().newExchange(&requestHead{api: r.srv.apis.find(key.Int16())})
		x.caller = new(auth.Caller)
		expect.That(key, x.groupClient().Confirm).Is(t, key, want)
	}
}

func TestDeclaredAPIsAreInTheManual(t *testing.T) {
	const manual = "../../docs/reference/kafka.md"
	asInKafka := strings.NewReplacer("InitProducerID", "InitProducerId", "AlterPartitionAssignments", "AlterPartitionReassignments")
	byArea := make(map[area][]string)
	for _, d := range declarations {
		name := asInKafka.Replace(kmsg.NameForKey(d.handler.key))
		entry := fmt.Sprintf("%s %d", name, d.versions.min)
		if d.versions.max > d.versions.min {
			entry += fmt.Sprintf("–%d", d.versions.max)
		}
		byArea[d.area] = append(byArea[d.area], entry)
	}
	want := "| Area | APIs and versions |\n|---|---|\n"
	for _, a := range []area{recordsArea, consumerGroupsArea, shareGroupsArea, transactionsArea, securityArea, administrationArea, alwaysRefusedArea} {
		slices.Sort(byArea[a])
		want += fmt.Sprintf("| %s | %s |\n", a, strings.Join(byArea[a], ", "))
		delete(byArea, a)
	}
	if len(byArea) > 0 {
		t.Errorf("the table has no row for %v", byArea)
	}

	page, err := os.ReadFile(manual)
	expect.NoError(t, err)
	table := regexp.MustCompile(`(?m)^\| Area \|.*\n(\|.*\n)*`)
	if *update {
		page = table.ReplaceAllLiteral(page, []byte(want))
		expect.NoError(t, os.WriteFile(manual, page, 0o644))
	}
	if string(table.Find(page)) != want {
		t.Errorf("%s is outdated: run go test ./internal/kafka -run TestDeclared -update", manual)
	}
}
