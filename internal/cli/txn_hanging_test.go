package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestHangingTransaction recovers the coordinator's log as empty while a transaction is open. The command and the
// console list that without an id, and the command aborts it and no other.
func TestHangingTransaction(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, testcluster.ShortLease)
	t.Setenv("RAFTSMAN_BROKERS", strings.Join(c.Brokers(), ","))
	adm := kadm.NewClient(c.Client())
	_, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "transaction.state.log.num.partitions", Value: new("1")}, {Name: "transaction.state.log.replication.factor", Value: new("1")},
	})
	expect.NoError(t, err)
	c.Sync()
	expectLine(t, 0, "", "topic create orders --partitions 1")
	begin := func(id string) *kgo.Client {
		producer := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("orders"))
		expect.NoError(t, producer.BeginTransaction())
		expect.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(id)).FirstErr())
		return producer
	}
	lost, _, err := begin("lost").ProducerID(t.Context())
	expect.NoError(t, err)

	coordinators := adm.FindTxnCoordinators(t.Context(), "lost")
	expect.NoError(t, coordinators.Error())
	home := coordinators["lost"].NodeID
	other := c.Member(home%3 + 1).Node.HTTPAddr()
	c.Stop(home)
	testwait.True(t, "the recovery", func() bool {
		_, _, code := typed(t.Context(), fmt.Sprintf("partition recover __transaction_state 0 --http %s --destroyed %d --survivor 0 --yes-i-know-data-may-be-lost", other, home))
		return code == 0
	})
	c.Restart(home)
	live := begin("live")

	hanging := fmt.Sprintf(`{"id":"","state":"Hanging","producer":%d,`, lost)
	testwait.For(t, "the console to list it", func() error { return responseHas("http://"+other+"/api/dashboard/transactions", "", hanging) })
	expectWords(t, "txn list --topic orders", fmt.Sprintf("0 0 %d 0 -", lost))
	abort := fmt.Sprint("txn abort --topic orders --producer ", lost)
	expectLine(t, exitcode.Refused, "", abort, "--yes")
	expectLine(t, 0, "", abort+" --yes", "aborted the transaction")
	expectLine(t, 0, "", abort+" --yes", "no open transaction")

	expect.NoError(t, live.EndTransaction(t.Context(), kgo.TryCommit))
	testwait.For(t, "an empty list", func() error { return responseHas("http://"+other+"/api/dashboard/transactions", "", "[]") })
	if got := expectLine(t, 0, "", "consume orders"); got != "live\n" {
		t.Errorf("the committed records are %q", got)
	}
}
