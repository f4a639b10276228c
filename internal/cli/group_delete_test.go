package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestGroupDeleteByPattern(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, nil)
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	expectLine(t, 0, "", "topic create orders --partitions 1")
	expectLine(t, 0, "a\n", "produce orders")
	for _, group := range []string{"job-1", "job-2/a", "job-?", "billing"} {
		expectLine(t, 0, "", "group reset "+group+" --to 0 --topic orders --execute")
	}
	member := c.Client(kgo.ConsumerGroup("job-busy"), kgo.ConsumeTopics("orders"))
	if err := member.PollFetches(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	prints := func(line string, want ...string) {
		t.Helper()
		if got := expectLine(t, 0, "", line); got != strings.Join(want, "\n")+"\n" {
			t.Errorf("%s:\n%s", line, got)
		}
	}
	refused := int(exitcode.Refused)

	expectLine(t, refused, "", "group delete job-*", "Delete 3 groups (job-1, job-2/a, job-?) with all offsets?")
	expectLine(t, refused, "", "group delete nobody-* --yes", "no group matches")
	expectLine(t, refused, "", "group delete job-busy --dry-run", "has members")
	expectLine(t, int(exitcode.Usage), "", "group delete job-*[ --yes", "pattern")
	expectLine(t, refused, "", "group delete job-[1] --yes", "job-[1]")
	prints("group delete job-[!2b?]* --dry-run", "would delete job-1")
	prints("group delete billing --dry-run", "would delete billing")
	prints("group delete job-[0-9] --regex --dry-run", "would delete job-1")
	prints("group delete job-? --yes", "deleted job-?")
	prints("group delete job-* --dry-run", "would delete job-1", "would delete job-2/a", "job-busy has members, and stays")
	prints("group delete job-* --yes", "deleted job-1", "deleted job-2/a", "job-busy has members, and stays")
	prints("group delete * --dry-run", "would delete billing", "job-busy has members, and stays")
}
