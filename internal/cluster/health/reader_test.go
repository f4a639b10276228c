package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

var nobody = &Reader{func(auth.Resource) bool { return false }}

// readBy returns all that a reader can learn from an input.
func readBy(in Input, r *Reader) string {
	in.Reader = r
	_, err := in.PlanResize(1, nil)
	all, _ := json.MarshalIndent([]any{Assess(in).Findings, in.StopObstacles(1), fmt.Sprint(err)}, "", " ")
	return string(all)
}

// checkHidden checks that a reader without rights gets a script's findings, but none of its topics.
func checkHidden(t *testing.T, in *Input) {
	t.Helper()
	text := readBy(*in, nobody)
	for _, topic := range in.View.TopicNames() {
		if len(topic) > 3 && strings.Contains(text, topic) {
			t.Errorf("topic %s shows in %s", topic, text)
		}
	}
	hidden := *in
	hidden.Reader = nobody
	same := func(a, b Finding) bool {
		return a.Kind == b.Kind && a.Severity == b.Severity && slices.Equal(a.Nodes, b.Nodes)
	}
	if !slices.EqualFunc(Assess(*in).Findings, Assess(hidden).Findings, same) {
		t.Errorf("the findings depend on the reader: %s", text)
	}
}

// troubled returns a cluster in which everything that can name a topic or a group does.
func troubled(t *testing.T, topic, group string) Input {
	w := newWorld()
	for line := range strings.SplitSeq("node 1 store=s;node 2 rack=r;node 3 rack=r;node 4;topic @ partitions=8 rf=3;topic @-two partitions=1 rf=2;topic @-new partitions=1 rf=3 placed=no;"+
		"away 4 1m;lag @/0 2;leaderless @/4;moving @/1;rollback 3;split @/2 5m;config @ @=@ remote.storage.enable=true;key topics/@ bad @;key assignments/@/0 bad @;key ops/move-@-0-1 bad;key shards/1 has @;"+
		"frozen lost @;op move-@-0-ab kind=move topic=@ state=failed finished=1m no @;op d kind=drain node=2 state=running waits for @/0", ";") {
		w.do(t, strings.ReplaceAll(line, "@", topic))
	}
	text := fmt.Sprintf("%s, %[1]q and %s or %[2]q", topic, group)
	w.in.View.Broken[cluster.GroupConfigKey(group)] = text
	w.in.View.GroupConfigs = map[string]cluster.GroupConfig{group: {Config: map[string]string{topic: group}}}
	var c Condition
	var all []jobs.Problem
	for _, k := range jobs.Table {
		about := jobs.Partition(topic, 0)
		about.Topic, about.Group, about.Mirror = topic, group, "east"
		all = append(all, jobs.Problem{Kind: *k, Subjects: about, Cause: text, Advice: text, Amount: 1})
		if !k.Scoped {
			all = append(all, jobs.Problem{Kind: *k, Cause: text})
		}
	}
	c.Problems = all
	c.ScarceSpace, c.OpenTransaction = true, &OpenTransaction{Topic: topic, Seconds: 9999}
	for _, k := range blockedKinds {
		c.Blocked = append(c.Blocked, Blocked{Topic: topic, Partition: -1, Why: k.why, Detail: text}, Blocked{Topic: topic, Why: k.why})
	}
	w.in.Conditions[2] = c
	return *w.input()
}

// Nothing leaks if the text is the same whatever the hidden names are.
func TestHiddenNamesLeaveNoTrace(t *testing.T) {
	want := readBy(troubled(t, "payroll", "clerks"), nobody)
	for topic, group := range map[string]string{
		"disk": `a "b`, "1": "group", "node": "x/y: z", "pay.eu": "two\nlines", "a-0": "$TOPIC", "topic": "%s", "_": Hidden, "0": `\`, strings.Repeat("x", 50): "ü (1), ",
	} {
		in := troubled(t, topic, group)
		if got := readBy(in, nobody); got != want {
			t.Fatalf("with topic %q and group %q:\n%s\nwant:\n%s", topic, group, got, want)
		}
		if all := readBy(in, nil); !strings.Contains(all, topic+"/0") {
			t.Errorf("a reader with all rights misses %s: %s", topic, all)
		}
	}
}

func TestCauseNeedsAllSubjects(t *testing.T) {
	reader := &Reader{func(r auth.Resource) bool { return strings.HasPrefix(r.Name, "open") }}
	f := func(k *jobs.Kind, about jobs.Subjects, want bool) {
		t.Helper()
		c := Condition{Problems: []jobs.Problem{{Kind: *k, Subjects: about, Cause: "the cause"}}}
		found := problems(&Input{Conditions: map[int32]Condition{1: c}, Reader: reader, Snapshot: Snapshot{View: new(cluster.View)}})
		expect.That(len(found), strings.HasSuffix(found[0].What, ": the cause")).Is(t, 1, want)
	}
	open := jobs.Partition("open", 0)
	f(jobs.Compaction, open, true)
	f(jobs.Compaction, jobs.Subjects{Partitions: []string{"open/0", "closed/0"}}, false)
	f(jobs.EtcdAlarm, jobs.Subjects{}, true)
	f(jobs.Controller, jobs.Subjects{}, false)
	f(jobs.DeadLetters, jobs.Subjects{Partitions: open.Partitions, Group: "open", Mentions: []string{"open-letters"}}, true)
	f(jobs.DeadLetters, jobs.Subjects{Partitions: open.Partitions, Group: "open", Mentions: []string{"closed"}}, false)
	f(jobs.DeadLetters, jobs.Subjects{Partitions: open.Partitions, Group: "closed"}, false)

	long := strings.Repeat("x", 70)
	id, op := reader.Op("move-"+long[:60]+"-0-1f", cluster.Op{Kind: cluster.OpMove, Topic: long, Reason: "why"})
	expect.That(id, op.Topic, op.Reason).Is(t, "move-"+Hidden+"-0-1f", Hidden, Hidden)
	id, op = reader.Op("mine", cluster.Op{Kind: cluster.OpMove, Topic: "open", Reason: "why"})
	expect.That(id, op.Topic, op.Reason).Is(t, "mine", "open", "why")
}

func TestEveryPlaceholderIsFilled(t *testing.T) {
	for _, k := range jobs.Table {
		c := Condition{Problems: []jobs.Problem{{Kind: *k, Subjects: jobs.Partition("t", 0), Cause: "cause", Count: 1, Amount: 7, Seconds: 60}}}
		found := problems(&Input{Now: now, Conditions: map[int32]Condition{1: c}, Snapshot: Snapshot{View: new(cluster.View)}})
		if len(found) != 1 || strings.Contains(fmt.Sprint(found), "$") {
			t.Errorf("%s gives %v", k.Name, found)
		}
	}
}
