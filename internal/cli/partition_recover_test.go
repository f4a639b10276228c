package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestRecoverWithoutSurvivor: a partition of which nothing is left begins anew empty, and
// only for one who says that this is known.
func TestRecoverWithoutSurvivor(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 2, nil)
	adm := kadm.NewClient(c.Client())
	if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	lost := int32(-1)
	testwait.True(t, "a partition on node 2", func() bool {
		topics, err := adm.ListTopics(t.Context(), "orders")
		if err != nil {
			return false
		}
		for _, p := range topics["orders"].Partitions {
			if p.Leader == 2 {
				lost = p.Partition
			}
		}
		return lost >= 0
	})
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	backup := t.TempDir()
	expectLine(t, 0, "a\n", fmt.Sprint("produce orders --partition ", lost))
	expectLine(t, 0, "", "backup create --no-groups "+backup)
	c.Stop(2)
	recover := func(flags string) (string, int) {
		out, errs, code := typed(t.Context(), fmt.Sprintf("partition recover orders %d --http %s %s", lost, c.Member(1).Node.HTTPAddr(), flags))
		return out + errs, code
	}
	for flags, says := range map[string]string{
		"":              "name each of their nodes with --destroyed 2",
		"--destroyed 2": fmt.Sprintf("Type this (orders/%d empty)", lost),
		"--destroyed 2 --yes-i-know-data-may-be-lost": "confirm that with --survivor 0",
	} {
		testwait.True(t, flags+" to be refused: "+says, func() bool { // once the lost leader is forgotten
			said, code := recover(flags)
			return code != 0 && strings.Contains(said, says)
		})
	}
	testwait.True(t, "the partition to begin anew", func() bool { // once the node's lease has run out
		said, code := recover("--destroyed 2 --survivor 0 --yes-i-know-data-may-be-lost")
		return code == 0 && strings.Contains(said, "was recovered: node 1 leads")
	})
	out, errs, code := typed(t.Context(), "backup restore "+backup+" --http "+c.Member(1).Node.HTTPAddr())
	if code != 0 || strings.Contains(out, "not rolled back") {
		t.Errorf("a restore into the emptied partition: exit %d\n%s%s", code, out, errs)
	}
}
