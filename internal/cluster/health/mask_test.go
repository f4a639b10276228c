package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
)

// checkMasked checks that a reader without rights learns no topic from a script's findings.
func checkMasked(t *testing.T, in *Input) {
	t.Helper()
	all := Assess(*in).Findings
	before := fmt.Sprint(all)
	for i, f := range NewMask(in.View, func(auth.Resource) bool { return false }).Findings(all) {
		words := word.FindAllString(fmt.Sprintln(f.What, f.Do, f.Keys, f.Ops), -1)
		named := func(topic string) bool { return len(topic) > 3 && slices.Contains(words, topic) }
		if slices.ContainsFunc(in.View.TopicNames(), named) || len(f.Partitions) > 0 || f.Severity != all[i].Severity {
			t.Errorf("masked, with the topics %v: %+v", in.View.TopicNames(), f)
		}
	}
	if fmt.Sprint(all) != before {
		t.Error("the mask has changed its input")
	}
}

func TestMask(t *testing.T) {
	m := NewMask(&cluster.View{
		Topics:  cluster.TopicMapOf(map[string]cluster.Topic{"pay.eu": {}, "disk": {}, "1": {}, "open": {}, "open-pay.eu": {}}),
		Broken:  map[string]string{"ops/move-pay.eu-0-ab": "bad", "ops/drain-2-ab": "bad"},
		Deleted: map[string]cluster.Tombstone{"id": {Topic: "gone"}},
	}, func(r auth.Resource) bool { return strings.HasPrefix(r.Name, "open") })
	f := func(got, want string) {
		t.Helper()
		if got != strings.ReplaceAll(want, "?", Hidden) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(m.Text("pay.eu/0, open/1, open-pay.eu/2, gone/3"), "?/0, open/1, open-pay.eu/2, ?/3")
	f(m.Text("check the disk, then (disk, open): raftsman topic set disk"), "check the disk, then (?, open): raftsman topic set ?")
	f(m.Text("remove /x/pay.eu-3/1.log of topic gone."), "remove /x/?-3/1.log of topic ?.")
	f(m.Text("node 1: open /disk/1/7: the disk is full: blocked disk: change of disk"), "node 1: open /disk/1/7: the disk is full: blocked ?: change of ?")
	f(m.Text("the replication factor of disk, open, gone exceeds 1 node"), "the replication factor of ?, open, ? exceeds 1 node")
	f(m.Text("get /p/ops/move-pay.eu-0-ab, ops/drain-2-ab"), "get /p/ops/?, ops/drain-2-ab")
	f(m.Findings([]Finding{{What: "disk, gone would not fit node 1", Partitions: []string{"disk", "gone"}}})[0].What, "?, ? would not fit node 1")
	f(m.Findings([]Finding{{Kind: "mirror-halted", What: "1 has halted: disk is new"}})[0].What, "1 has halted: ? is new")
	short, _ := m.Op("move-e-0-1e", cluster.Op{Kind: cluster.OpMove, Topic: "e"})
	f(short, "move-?-0-1e")
	f(m.Text("topics/never: bad, assignments/never/0, topics/open"), "topics/?: bad, assignments/?/0, topics/open")
	f(m.Text("config/groups/a%20b:c: bad, config/groups/open%2F"), "config/groups/?: bad, config/groups/open%2F")
	f(m.Text(`group "a \"b", group "open", transactional id "x", group "open, but cut`), `group ?, group "open", transactional id ?, group ?`)
	f(m.Findings([]Finding{{Kind: "mirror-incomplete", What: "mirror m cannot copy everything: remote"}})[0].What, "mirror m cannot copy everything")
	long := strings.Repeat("x", 70)
	id, op := m.Op("move-"+long[:60]+"-0-1f", cluster.Op{Topic: long, Reason: "disk/0 is in the way"})
	f(id+" "+op.Topic+" "+op.Reason, "move-?-0-1f ? ?/0 is in the way")
	f((*Mask)(nil).Text("pay.eu/0"), "pay.eu/0")
}
