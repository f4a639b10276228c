package cli

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestShareGroups follows one queue through the commands, the console, the RPCs, the metrics and a backup.
func TestShareGroups(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	addr := c.Member(1).Node.HTTPAddr()
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	t.Setenv("RAFTSMAN_HTTP", addr)
	responds := func(path, body, want string) {
		t.Helper()
		testwait.For(t, path+" to have "+want, func() error { return responseHas("http://"+addr+path, body, want) })
	}
	// A consumer that exits during a fetch closes its connection, and does not wait for the release of its records.
	awaitRelease := func() { t.Helper(); responds("/metrics", "", "raftsman_kafka_share_sessions0") }
	expectLine(t, 0, "", "topic create jobs --partitions 1")
	expectLine(t, 0, "", "topic create dlq.jobs --partitions 1 --config errors.deadletterqueue.group.enable=true")
	expectLine(t, 0, "a\nb\nc\nd\ne\n", "produce jobs")
	expectLine(t, 0, "", "group config set q share.auto.offset.reset=earliest share.record.lock.duration.ms=1m errors.deadletterqueue.topic.name=dlq.jobs")
	expectLine(t, 0, "", "group reset plain --to 1 --topic jobs --execute")

	// Records that cannot be printed come again.
	_, closed := io.Pipe()
	closed.Close()
	root := newRoot()
	root.SetOut(closed)
	root.SetErr(io.Discard)
	root.SetArgs(strings.Fields("consume jobs --share-group q --max 2"))
	if err := root.ExecuteContext(t.Context()); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatal(err)
	}
	awaitRelease()
	if got := expectLine(t, 0, "", "consume jobs --share-group q --max 2"); got != "a\nb\n" {
		t.Fatalf("printed %q", got)
	}
	expectWords(t, "group describe q", "START END LAG MEMBERS jobs 0 2 5 3 0")

	// The lag leaves out a record that is accepted above the start.
	awaitRelease()
	worker := c.Client(kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
	worker.PollFetches(t.Context()).Records()[1].Ack(kgo.AckAccept)
	if err := worker.FlushAcks(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectWords(t, "group describe q", "jobs:0 TOPIC PARTITION START END LAG MEMBERS jobs 0 2 5 2 1")
	expectWords(t, "group describe q", "in flight 2 waiting to retry 0 oldest record")
	expectWords(t, "group describe q -o json", `"dropped": 0, "removed": 0, "redrivable": 0, "unknown_partitions": 0`)
	expectWords(t, "group list", "Stable share share 1")
	responds("/api/dashboard/groups", "", `"group_type":"share","coordinator":1,"members":1,"partitions":1,"lag":2`)
	responds("/api/dashboard/group?name=q", "", `"committed":2,"end":5,"lag":2,"members":1`)
	responds("/raftsman.v1.GroupService/DescribeGroup", `{"group":"q"}`, `"committed":"2","end":"5","lag":"2","queue":{"inFlight":"2"`)
	responds("/metrics", "", `raftsman_group_lag_records{group="q",topic="jobs"}2`)
	for line, why := range map[string]string{
		"group reset q --to start":              "stop them first",
		"group delete --yes q":                  "stop them first",
		"group delete-offsets --yes q jobs":     "stop them first",
		"group delete-offsets --yes q dlq.jobs": "has no offsets",
		"group reset plain --share --to start":  "not a share group",
		"consume jobs --share-group plain":      "not a share group",
		"consume jobs --group q":                "use --share-group",
	} {
		expectLine(t, exitcode.Refused, "", line, why)
	}
	expectLine(t, exitcode.Usage, "", "consume jobs --share-group q --value a", "use up their deliveries")
	worker.Close()
	checkShareBackup(t)

	responds("/api/dashboard/reset-group", `{"group":"q","plan":[{"topic":"jobs","from":2,"to":3}]}`, "{}")
	expectWords(t, "group reset q --to 1 --execute", "jobs 0 3 1")
	expectWords(t, "group describe q", "jobs 0 1 5 4 0")
	responds("/raftsman.v1.GroupService/ResetGroup", `{"group":"q","topic":"jobs","offset":4}`, `"offsets"`)
	expectWords(t, "group describe q", "jobs 0 4 5 1 0")
	expectLine(t, 0, "", "group delete-offsets --yes q jobs", "1 partition")
	expectLine(t, exitcode.Refused, "", "group reset q --to start", "has no offsets")
	responds("/api/dashboard/delete-group", `{"group":"q"}`, "{}")
	expectLine(t, 0, "", "group reset q --share --to -1 --topic jobs --execute", "does not exist yet")
	expectWords(t, "consume jobs --share-group q --max 1 --print-offset", "0 4 e")
}

// checkShareBackup replaces the topics and the group q, which starts at offset 2, by their backup.
func checkShareBackup(t *testing.T) {
	dir := t.TempDir()
	restore := "backup restore --quiet " + dir
	expectLine(t, 0, "", "backup create --quiet "+dir)
	expectLine(t, 0, "", "group reset q --to end --execute")
	expectLine(t, exitcode.Refused, "", restore, "--overwrite-groups")
	expectLine(t, 0, "", "group delete --yes q")
	expectLine(t, 0, "", "group reset q --to 2 --topic jobs --execute")
	expectLine(t, exitcode.Failed, "", restore, "group q is a classic group")
	expectLine(t, 0, "", "group delete --yes q")
	expectLine(t, 0, "", "group config unset q errors.deadletterqueue.topic.name")
	expectLine(t, 0, "", "group config set q share.auto.offset.reset=latest")
	expectLine(t, 0, "", "topic delete --yes jobs")
	expectLine(t, 0, "", restore+" --rename dlq.jobs=dlq.restored", "2 groups")
	expectWords(t, "group describe q", "START END LAG MEMBERS jobs 0 2 5 2 0") // the accepted record stays done
	expectWords(t, "group config get q", "dlq.restored group")
	expectWords(t, "group config get q", "latest group")
}

// expectWords ignores the widths of a table's columns.
func expectWords(t *testing.T, line, want string) {
	t.Helper()
	if got := strings.Join(strings.Fields(expectLine(t, 0, "", line)), " "); !strings.Contains(got, want) {
		t.Errorf("%s: no %q in %s", line, want, got)
	}
}

// responseHas posts a body, or gets the URL without one. It ignores the response's white space.
func responseHas(url, body, want string) (err error) {
	var resp *http.Response
	if body == "" {
		resp, err = http.Get(url)
	} else {
		resp, err = http.Post(url, "application/json", strings.NewReader(body))
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK || !strings.Contains(strings.Join(strings.Fields(string(got)), ""), want) {
		return errors.New(string(got[:min(len(got), 1000)]))
	}
	return err
}
