package testcluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestLostTransactionIsAborted recovers the coordinator's log as empty. Two transactions then outlast
// transaction.max.timeout.ms, and the one that the new coordinator knows can still commit.
func TestLostTransactionIsAborted(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, ShortLease)
	lost, live := c.transacting(t, "lost"), c.transacting(t, "live")
	set := func(name, value string) {
		t.Helper()
		altered, err := c.admin(t).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
		mustSucceed(t, err)
		mustSucceed(t, altered[0].Err)
		c.Sync()
	}
	set("transaction.state.log.num.partitions", "1")
	set("transaction.state.log.replication.factor", "1")
	p := lost.producer(kgo.TransactionTimeout(10 * time.Minute))
	lost.run(p, "first", kgo.TryCommit)
	lost.begin(p, "lost")
	lost.commitOffset(p, 5)

	home := c.inSync(t, transactions.StateTopic, 1)
	left := home%3 + 1
	c.Stop(home)
	testwait.True(t, "the recovery", func() bool { return c.recover(t, left, transactions.StateTopic, home) == "" })
	c.Restart(home)
	p = live.producer(kgo.TransactionTimeout(10 * time.Minute))
	live.begin(p, "slow")
	testwait.True(t, "both to be open", func() bool { return lost.unstable() == 3 && live.unstable() == 3 })

	set("transaction.max.timeout.ms", "1")
	testwait.True(t, "the abort", func() bool { return lost.unstable() == 0 })
	lost.awaitOffset(-1)
	live.end(p, kgo.TryCommit)
	live.want(kgo.ReadCommitted(), "slow")

	set("transaction.max.timeout.ms", "900000")
	lost.run(lost.producer(), "last", kgo.TryCommit)
	lost.want(kgo.ReadCommitted(), "first", "last")
}
