package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func startInUse(t *testing.T, s *stage) {
	startSecured(t)
	admin, err := profile.Read(os.Getenv("RAFTSMAN_PROFILE_FILE"))
	expect.NoError(t, err)
	secure, err := admin.TLSConfig()
	expect.NoError(t, err)
	s.addr = admin.HTTP[0]
	s.client = adminclient.Secured(dial.TCP(time.Minute), secure, admin.Authorization)
	t.Cleanup(s.client.Close)

	s.save(t, "nobody.yaml", "users: []\nacls: []\nquotas: []\n")
	expectLine(t, 0, "one\ntwo\n", "produce orders")
	expectLine(t, 0, orderSchema(""), "schema register orders-value -")
	s.run(t,
		"user create alice --password-stdin", "acl create --allow User:alice --topic orders --operation read",
		"quota set --user alice --producer-byte-rate 1MiB", "group reset billing --topic orders --to 1 --execute",
		"backup create {dir}/backups", "backup create {dir}/backups", "group reset billing --to 2 --execute",
		"profile create kept -b kept:9092", "security certificate billing --dir {dir}/billing", "topic create invoices", "security rotate-ca",
	)
	// Its connections must outlast a slow run: without them, client disconnect has nothing to ask about.
	producer, err := admin.Kafka(dial.TCP(time.Minute), kgo.SeedBrokers(admin.Brokers...), kgo.ConnIdleTimeout(15*time.Minute),
		kgo.TransactionalID("invoicing"), kgo.TransactionTimeout(15*time.Minute))
	expect.NoError(t, err)
	t.Cleanup(producer.Close)
	expect.NoError(t, producer.BeginTransaction())
	expect.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "invoices", Value: []byte("open")}).FirstErr())

	s.witness(t, "consume orders", "two")
	s.witness(t, "export", "alice")
	s.witness(t, "group reset billing --to start", "orders")
	s.witness(t, "txn describe invoicing -o json", "Ongoing")
	s.witness(t, "schema describe orders-value", "id")
	s.witness(t, "profile describe kept", "kept:9092")
	s.witness(t, "security status", "the previous CA is still trusted")
}

func (s *stage) save(t *testing.T, name, content string) {
	expect.NoError(t, os.WriteFile(filepath.Join(s.places["{dir}"], name), []byte(content), 0o600))
}

// use sends the commands and the requests to a cluster's first node.
func (s *stage) use(t *testing.T, c *testcluster.Cluster) {
	s.addr = c.HTTP[0]
	t.Setenv("RAFTSMAN_HTTP", s.addr)
}

func (s *stage) startNodes(t *testing.T, nodes int, tune func(*node.Config)) *testcluster.Cluster {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, nodes, func(cfg *node.Config) {
		cfg.DrainTimeout = -1
		if tune != nil {
			tune(cfg)
		}
	})
	s.use(t, c)
	return c
}

// spreadOrders gives each of two nodes the only replica of a partition.
func (s *stage) spreadOrders(t *testing.T) {
	s.run(t, "topic create orders -p 2 -r 1", "produce orders --partition 0", "produce orders --partition 1")
	s.witness(t, "consume orders", "yes\nyes\n")
}

func startTwoNodes(t *testing.T, s *stage) {
	s.startNodes(t, 2, nil)
	s.spreadOrders(t)
	s.witness(t, "ops list -o json", "[]")
	s.witness(t, "cluster restore-metadata --force --cluster test --dry-run", "epoch")
}

func startWithLostNode(t *testing.T, s *stage) {
	c := s.startNodes(t, 2, nil)
	s.spreadOrders(t)
	topics, err := kadm.NewClient(c.Client()).ListTopics(t.Context(), "orders")
	expect.NoError(t, err)
	for _, p := range topics["orders"].Partitions {
		if p.Replicas[0] == 2 {
			s.places["{partition}"] = fmt.Sprint(p.Partition)
		}
	}
	c.Stop(2)
	testwait.True(t, "the lost leader to be forgotten", func() bool {
		code, _ := s.script(t, "partition recover orders/{partition} --dry-run")
		return code == 0
	})
	s.repair = func() { c.Restart(2) }
}

func startWithRevertedDisks(t *testing.T, s *stage) {
	dirs := make(map[int32]string)
	c := s.startNodes(t, 2, func(cfg *node.Config) { dirs[cfg.NodeID] = cfg.DataDir })
	s.run(t, "topic create orders -p 1 -r 2", "produce orders")
	restartBoth := func(meanwhile func(dir string)) {
		c.Stop(1)
		c.Stop(2)
		meanwhile(dirs[1])
		meanwhile(dirs[2])
		c.StartAll()
	}
	restartBoth(func(dir string) { expect.NoError(t, os.CopyFS(dir+".old", os.DirFS(dir))) })
	s.run(t, "produce orders")
	restartBoth(func(dir string) { expect.NoError(t, os.RemoveAll(dir), os.Rename(dir+".old", dir)) })
	s.witness(t, "partition list --problems", "no leader") // a leader would reuse the lost record's offset
}

// startDiverged leaves the former primary with a record that the new one lacks.
func startDiverged(t *testing.T, s *stage) {
	east, atEast := startPair(t)
	s.run(t, "produce orders"+atEast, "mirror create east --from "+east.Brokers()[0])
	awaitLine(t, "consume orders", "yes")
	s.run(t, "mirror promote east --force")
	expectLine(t, 0, "late\n", "produce orders"+atEast)
	expectLine(t, 0, "new\n", "produce orders")
	testwait.For(t, "a switch that finds the divergence", func() error {
		if _, said := s.script(t, "mirror switch east --reverse-name west --source-http "+east.HTTP[0]); !strings.Contains(said, "mirror recopy") {
			return fmt.Errorf("it says %s", said)
		}
		return nil
	})
	s.use(t, east)
	s.witness(t, "consume orders", "late")
}

func startFailedOver(t *testing.T, s *stage) {
	east, atEast := startPair(t)
	s.run(t, "produce orders"+atEast, "mirror create east --from "+east.Brokers()[0])
	awaitLine(t, "consume orders", "yes")
	s.run(t, "mirror promote east --force")
	s.repair = func() { s.run(t, "mirror switch east --source-http "+east.HTTP[0]) }
}

func startProtected(t *testing.T, s *stage) {
	s.startNodes(t, 1, nil)
	s.save(t, "omits.yaml", "cluster: {config: {}}\ntopics: [{name: vault, config: {}}]\n")
	s.save(t, "no-letters.yaml", "groups: [{name: workers, config: {}}]\n")
	s.run(t,
		"topic create vault -p 1 -c deletion.protection.enable=true", "produce vault", "cluster config set delete.topic.enable=false",
		"topic create dlq.workers -p 1 -c errors.deadletterqueue.group.enable=true",
		"group config set workers errors.deadletterqueue.topic.name=dlq.workers",
	)
	s.witness(t, "consume vault", "yes")
	s.witness(t, "export", "dlq.workers")
}

// produceOld writes a record that the default retention of a week would delete.
func produceOld(t *testing.T, c *testcluster.Cluster, topic string) {
	old := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("old"), Timestamp: time.Now().AddDate(0, 0, -30)}
	expect.NoError(t, c.Client().ProduceSync(t.Context(), old).FirstErr())
}

func startWithOldRecords(t *testing.T, s *stage) {
	c := s.startNodes(t, 1, nil)
	s.save(t, "ledger.yaml", "topics: [{name: ledger, config: {}}]\n")
	s.run(t, "cluster config set log.retention.ms=60d", "topic create orders -p 1", "topic create ledger -p 1 -c retention.ms=-1")
	produceOld(t, c, "orders")
	older := &kgo.Record{Topic: "ledger", Value: []byte("older"), Timestamp: time.Now().AddDate(-1, 0, 0)}
	expect.NoError(t, c.Client().ProduceSync(t.Context(), older).FirstErr())
	s.witness(t, "consume orders", "old")
	s.witness(t, "consume ledger", "older")
	s.witness(t, "export", "ledger")
}

func startShortStandby(t *testing.T, s *stage) {
	east, atEast := startPair(t)
	s.addr = os.Getenv("RAFTSMAN_HTTP")
	s.places["{source}"] = east.HTTP[0]
	s.run(t, "topic create orders -p 1 -c retention.ms=-1"+atEast)
	produceOld(t, east, "orders")
	s.run(t, "mirror create east --config retention.ms=1h --from "+east.Brokers()[0])
	s.witness(t, "consume orders", "old")
	s.witness(t, "topic config get orders", "retention.ms")
	awaitLine(t, "mirror status", "failover loses what the settings here delete")
	s.repair = func() { awaitLine(t, "mirror status", "1 copying") }
}
