package cli

import (
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestRestoreIsRefusedIfItsRecordsWouldNotStay(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	dir := t.TempDir()
	expectLine(t, 0, "", "topic create ledger -c retention.ms=-1")
	expectLine(t, 0, `{"key":"k","value":"old","timestamp":1000}`+"\n", "produce ledger --format json")
	expectLine(t, 0, "", "backup create "+dir)
	restoreAs := "backup restore " + dir + " --rename ledger="

	expectLine(t, 0, "", "topic create there")
	expectLine(t, exitcode.Refused, "", restoreAs+"there", "1 of 1 records", "raftsman topic config set there retention.ms=-1", "--accept-loss")
	expectLine(t, 0, "", "topic config set there retention.ms=-1")
	expectLine(t, 0, "", restoreAs+"there")
	expectLine(t, 0, "", "topic create overwritten")
	expectLine(t, exitcode.Refused, "", restoreAs+"overwritten", "give --overwrite-settings")
	expectLine(t, 0, "", restoreAs+"overwritten --overwrite-settings", "the backup leaves out")

	expectLine(t, exitcode.Refused, "", restoreAs+"new --config cleanup.policy=compact", "leave out --config cleanup.policy")
	expectLine(t, 0, "", "cluster config set log.retention.bytes=1 --accept-loss")
	expectLine(t, 0, "", restoreAs+"new", "retention.bytes stays")
	expectLine(t, 0, "", restoreAs+"small --config retention.bytes=1 --accept-loss", "topic small loses")

	expectLine(t, 0, "", "cluster config unset log.retention.bytes")
	expectLine(t, 0, "", "topic create kept -c deletion.protection.enable=true")
	expectLine(t, 0, "young\n", "produce kept")
	dir = t.TempDir()
	expectLine(t, 0, "", "backup create "+dir+" kept")
	restoreAs = "backup restore " + dir + " --rename kept="
	expectLine(t, exitcode.Refused, "", restoreAs+"brief --config retention.ms=1h", "topic brief is protected")
	expectLine(t, 0, "", restoreAs+"same")
}
