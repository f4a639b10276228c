package cli

import (
	"fmt"
	"strings"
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

func TestTombstonesFindTheirKeys(t *testing.T) {
	clitest.ClearEnv(t)
	t.Setenv("RAFTSMAN_BROKERS", testcluster.Start(t, 1, stopAtOnce).Brokers()[0])
	expectLine(t, 0, "", "topic create people --partitions 4 --config cleanup.policy=compact")
	for partition := range 4 {
		expectLine(t, 0, "carol:x\ndave:x\n", fmt.Sprint("produce people --key-separator : --partition ", partition))
	}
	const lines = `{"key":"carol","value":null} {"key":"dave","value":null} {"key":"dave","value":"back"} {"key":"erin","value":null}`
	expectLine(t, 0, strings.ReplaceAll(lines, " ", "\n"), "produce people --format json", "wrote 3 more tombstones")
	for partition := range 4 {
		if got := expectLine(t, 0, "", fmt.Sprint("consume people --key carol --format json --partition ", partition)); strings.Count(got, `"value":null`) != 1 {
			t.Errorf("partition %d has\n%s", partition, got)
		}
	}
}
