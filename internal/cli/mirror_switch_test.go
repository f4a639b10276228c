package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

var switchCases = []commandCase{
	{path: "mirror switch", json: "east --source-profile-file {east} --reverse-name west --timeout 3m -o json", fails: "east"},
}

// TestCommandsOfSwitches switches from a secured cluster to a plain one, and back.
func TestCommandsOfSwitches(t *testing.T) {
	startSecured(t)
	const password, atEast = "correct-horse-battery", " --profile-file {east}"
	places, credentials := map[string]string{"{east}": os.Getenv("RAFTSMAN_PROFILE_FILE"), "{dead}": clitest.DeadAddr(t)}, t.TempDir()
	expect := func(code int, line, want string) {
		t.Helper()
		if out, errs, got := (&commandCase{input: password + "\n"}).typed(t, places, line); got != code || !strings.Contains(out+errs, want) {
			t.Fatalf("%s: exit code %d, want %d and %q in:\n%s%s", line, got, code, want, out, errs)
		}
	}
	for _, line := range []string{
		"topic create orders -p 2", "produce orders", "user create mirror --password-stdin",
		"acl create --allow User:mirror --topic * --operation read,describe-configs",
		"acl create --allow User:mirror --group * --transactional-id * --cluster --operation describe",
	} {
		expect(0, line, "")
	}
	from := writeCredentials(t, credentials, "east", "mirror", password)
	clitest.ClearEnv(t)
	places["{west}"] = testcluster.Start(t, 1, func(cfg *node.Config) { cfg.MirrorCredentialsDir, cfg.DrainTimeout = credentials, -1 }).Member(1).Node.HTTPAddr()
	t.Setenv("RAFTSMAN_HTTP", places["{west}"])
	expect(0, "mirror create east --credentials east --from "+from, "")
	testwait.True(t, "the copy", func() bool {
		out, _, _ := typed(t.Context(), "mirror status")
		records, _, _ := typed(t.Context(), "consume orders")
		return strings.Contains(out, "2 copying") && records != ""
	})

	expect(exitcode.Refused, "topic trim orders --before end --dry-run", "the topic is mirrored")
	expect(0, "topic delete orders --dry-run", "would delete")
	expect(exitcode.Failed, "mirror switch east --source-http {dead}", "--source-http")
	expect(exitcode.Refused, "mirror switch east --source-http {west}", "the source that you gave")
	expect(exitcode.Refused, "mirror switch east --source-profile-file "+filepath.Join(credentials, "east.yaml"), "alter")
	expect(exitcode.Refused, "mirror switch east --source-profile-file {east} --reverse-from {dead}", "could not follow")
	expect(0, "mirror switch east --source-profile-file {east} --cancel", "no switch was under way")
	golden(t, filepath.Join("cli", "mirror-switch"), switchCases[0].try(t, places))
	expect(0, "produce orders", "")
	expect(0, "mirror status", "")
	expect(0, "mirror switch west --source-http {west} --timeout 3m"+atEast, "as mirror east, in 2 of 2 partitions")
	expect(0, "consume orders"+atEast, password+"\n"+password)
}
