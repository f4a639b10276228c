package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestTopicThatCannotBePlaced(t *testing.T) {
	clitest.ClearEnv(t)
	c, backup := testcluster.Start(t, 1, nil), t.TempDir()
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	if _, err := c.Etcd.Client(t).Put(t.Context(), "/raftsman/test/topics/big", `{"partitions":1,"replication_factor":3}`); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "its replication factor", func() bool {
		out, _, _ := typed(t.Context(), "topic describe big -o json")
		return strings.Contains(out, `"replication_factor": 3`)
	})
	expectLine(t, 0, "", "topic create orders")
	expectLine(t, exitcode.Failed, "", "backup create "+backup, "big/0")
	_, refusal, _ := typed(t.Context(), "backup restore --rename big=copy "+backup)
	expectLine(t, 0, "", "backup restore --rename big=copy "+backup+" "+regexp.MustCompile(`--id \S+`).FindString(refusal))
}
