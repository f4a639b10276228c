package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestListingsAreWholeOrFail(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, func(cfg *node.Config) {
		stopAtOnce(cfg)
		cfg.KafkaGatewayAddr = "127.0.0.1:0"
	})
	first := c.Member(1).Node
	doors := []string{c.Brokers()[0], first.KafkaGatewayAddr()}
	t.Setenv("RAFTSMAN_BROKERS", doors[0])
	expectCommand(t, "topic create orders -p 1 -r 3", 0, "created")
	const teams = 6
	for i := range teams {
		expectCommand(t, fmt.Sprintf("group reset team-%d --topic orders --to start --execute --create", i), 0, "")
		producer := c.Client(kgo.TransactionalID(fmt.Sprint("team-", i)))
		_, _, err := producer.ProducerID(t.Context())
		expect.NoError(t, err)
		producer.Close()
	}
	await := func(wantFailure bool) {
		t.Helper()
		for _, door := range doors {
			for _, list := range []string{"group list", "txn list"} {
				testwait.True(t, fmt.Sprintf("%s at %s to have failed=%v", list, door, wantFailure), func() bool {
					out, _, code := typed(t.Context(), list+" --brokers "+door)
					if code == 0 && strings.Count(out, "team-") != teams {
						t.Fatalf("%s at %s succeeds with:\n%s", list, door, out)
					}
					return (code != 0) == wantFailure
				})
			}
		}
	}
	await(false)
	c.Stop(3)
	await(false)
	c.Stop(2)
	await(true)
	for path, body := range map[string]string{"/raftsman.v1.GroupService/ListGroups": "{}", "/api/dashboard/groups": "", "/api/dashboard/transactions": ""} {
		if err := responseHas("http://"+first.HTTPAddr()+path, body, ""); err == nil || !strings.Contains(err.Error(), "incomplete") {
			t.Errorf("%s: %v", path, err)
		}
	}
}
