package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestShareScripts(t *testing.T) {
	clitest.ClearEnv(t)
	n := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DrainTimeout = -1 }).Member(1).Node
	t.Setenv("RAFTSMAN_BROKERS", n.KafkaAddr())
	t.Setenv("RAFTSMAN_HTTP", n.HTTPAddr())
	expectLine(t, 0, "", "topic create jobs --partitions 2")
	expectLine(t, 0, "a\nb\nc\nd\ne\nf\n", "produce jobs --partition 0")
	expectLine(t, 0, "g\nh\ni\nj\nk\nl\n", "produce jobs --partition 1")

	t.Run("a backup has the settings of a group that has not started", func(t *testing.T) {
		dir := t.TempDir()
		expectLine(t, 0, "", "group config set later errors.deadletterqueue.topic.name=dlq.later")
		expectLine(t, 0, "", "backup create --quiet "+dir)
		expectLine(t, 0, "", "group config unset later errors.deadletterqueue.topic.name")
		for _, flags := range []string{" --no-groups", " jobs", ""} {
			expectLine(t, 0, "", "backup restore --quiet "+dir+flags)
			if got := expectLine(t, 0, "", "group config get later"); strings.Contains(got, "dlq.later") != (flags == "") {
				t.Errorf("after a restore with %q:\n%s", flags, got)
			}
		}
	})

	t.Run("repeated commands print every record", func(t *testing.T) {
		for _, each := range []int{1, 4} {
			expectLine(t, 0, "", fmt.Sprintf("group reset q%d --share --topic jobs --to start --execute", each))
			var got []string
			for len(got) < 12 && !t.Failed() {
				got = append(got, strings.Fields(expectLine(t, 0, "", fmt.Sprintf("consume jobs --share-group q%d --max %[1]d", each)))...)
				slices.Sort(got)
				got = slices.Compact(got)
				expectWords(t, "group list", fmt.Sprintf("q%d Empty share 1 %d ", each, 12-len(got)))
			}
		}
	})
}
