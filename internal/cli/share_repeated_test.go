package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestShareScripts(t *testing.T) {
	const childLine = "TEST_COMMAND_LINE"
	if line := os.Getenv(childLine); line != "" {
		os.Exit(run(t.Context(), strings.Fields(line)))
	}
	clitest.ClearEnv(t)
	n := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DrainTimeout = -1 }).Member(1).Node
	t.Setenv("RAFTSMAN_BROKERS", n.KafkaAddr())
	t.Setenv("RAFTSMAN_HTTP", n.HTTPAddr())
	expectLine(t, 0, "", "topic create jobs --partitions 2")
	expectLine(t, 0, "a\nb\nc\nd\ne\nf\n", "produce jobs --partition 0")
	expectLine(t, 0, "g\nh\ni\nj\nk\nl\n", "produce jobs --partition 1")

	t.Run("a backup has the settings of a group that has not started", func(t *testing.T) {
		dir, selection := t.TempDir(), t.TempDir()
		expectLine(t, 0, "", "cluster config set errors.deadletterqueue.auto.create.topics.enable=true")
		expectLine(t, 0, "", "group config set later errors.deadletterqueue.topic.name=dlq.later")
		expectLine(t, 0, "", "backup create --quiet "+dir)
		expectLine(t, 0, "", "backup create --quiet "+selection+" jobs")
		expectLine(t, 0, "", "group config unset later errors.deadletterqueue.topic.name")
		expectLine(t, 0, "", "backup restore --quiet "+selection)
		for _, flags := range []string{" --no-groups", " jobs", ""} {
			expectLine(t, 0, "", "backup restore --quiet "+dir+flags)
			if got := expectLine(t, 0, "", "group config get later"); strings.Contains(got, "dlq.later") != (flags == "") {
				t.Errorf("after a restore with %q:\n%s", flags, got)
			}
		}
	})

	t.Run("a timeout ends the wait for records", func(t *testing.T) {
		expectLine(t, exitcode.Failed, "", "consume jobs --share-group idle --timeout 100ms", "no record within")
	})

	t.Run("an interrupt ends a blocked write", func(t *testing.T) {
		expectLine(t, 0, "", "group reset blocked --share --topic jobs --to start --execute")
		ctx, interrupt := context.WithTimeout(t.Context(), 2*time.Minute)
		r, w := io.Pipe()
		defer r.Close()
		go func() {
			defer interrupt()
			_, _ = r.Read(make([]byte, 1)) // half of a line
		}()
		root := newRoot()
		root.SetOut(w)
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields("consume jobs --share-group blocked"))
		if err := root.ExecuteContext(ctx); err == nil || !strings.Contains(err.Error(), "output was blocked") {
			t.Fatal(err)
		}
		expectEmptyShareGroup(t, "blocked", 12)
	})

	t.Run("a member leaves when its pipe is closed", func(t *testing.T) {
		expectLine(t, 0, "", "group reset piped --share --topic jobs --to start --execute")
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		r.Close()
		defer w.Close()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestShareScripts$")
		cmd.Env, cmd.Stdout = append(os.Environ(), childLine+"=consume jobs --share-group piped --brokers "+n.KafkaAddr()), w
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != exitcode.Failed {
			t.Fatal(err)
		}
		expectEmptyShareGroup(t, "piped", 12)
	})

	t.Run("repeated commands print every record", func(t *testing.T) {
		for _, each := range []int{1, 4} {
			expectLine(t, 0, "", fmt.Sprintf("group reset q%d --share --topic jobs --to start --execute", each))
			var got []string
			for len(got) < 12 && !t.Failed() {
				got = append(got, strings.Fields(expectLine(t, 0, "", fmt.Sprintf("consume jobs --share-group q%d --max %[1]d", each)))...)
				slices.Sort(got)
				got = slices.Compact(got)
				expectEmptyShareGroup(t, fmt.Sprint("q", each), 12-len(got))
			}
		}
	})
}

// expectEmptyShareGroup ignores the verdict and the age, which depend on whether the node has sampled the group yet.
func expectEmptyShareGroup(t *testing.T, group string, lag int) {
	t.Helper()
	row := regexp.MustCompile(fmt.Sprintf(`(?m)^%s +[-a-z ]+ %d +\S+ +Empty +share`, group, lag))
	if got := expectLine(t, 0, "", "group list"); !row.MatchString(got) {
		t.Errorf("no empty share group %s with a lag of %d in\n%s", group, lag, got)
	}
}
