package cli

import (
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestCompactedTopicAsksForAKey(t *testing.T) {
	clitest.ClearEnv(t)
	t.Setenv("RAFTSMAN_BROKERS", testcluster.Start(t, 1, nil).Brokers()[0])
	expectLine(t, 0, "", "topic create prices --config cleanup.policy=compact")
	expectLine(t, exitcode.Refused, "7\n", "produce prices", "has no key")
	expectLine(t, exitcode.Refused, `{"key":"a","value":"1"}`+"\n"+`{"value":"2"}`+"\n", "produce prices --format json", "has no key")
	expectLine(t, 0, "7\n", "produce prices --key apples", "1 record")
}
