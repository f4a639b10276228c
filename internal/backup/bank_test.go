package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A bank has tellers, each with its own accounts, group and topic of orders. In one transaction a
// teller consumes an order, writes two balances to the compacted topic "accounts" and the order's
// number to "ledger". So a group's offset determines everything else.
type bank struct {
	commits [tellers]atomic.Int64
	stop    func() // returns when no teller works any more
}

const (
	tellers    = 2
	accounts   = 4 // of each teller, and partitions of their topic
	ledgers    = 2
	manyOrders = 10_000
)

func ordersOf(teller int) string { return fmt.Sprint("orders-", teller) }

// transfer changes the balances for an order, and returns the two accounts.
func transfer(balances map[int32]int, order int) []int32 {
	from, to := int32(order%accounts), int32((order+1+order/accounts%(accounts-1))%accounts)
	balances[from] -= order + 1
	balances[to] += order + 1
	return []int32{from, to}
}

func openBank(t *testing.T, c *testcluster.Cluster) *bank {
	client := c.Client()
	adm := kadm.NewClient(client)
	if _, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "transaction.state.log.num.partitions", Value: new("3")}}); err != nil {
		t.Fatal(err)
	}
	create(t, adm, "accounts", accounts, "cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0", "delete.retention.ms=1")
	create(t, adm, "ledger", ledgers)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	b := &bank{stop: func() { cancel(); wg.Wait() }}
	for teller := range tellers {
		create(t, adm, ordersOf(teller), 1)
		orders := make([]*kgo.Record, manyOrders)
		for i := range orders {
			orders[i] = &kgo.Record{Topic: ordersOf(teller)}
		}
		if err := client.ProduceSync(ctx, orders...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(c.Brokers()...), kgo.TransactionalID(ordersOf(teller)),
			kgo.ConsumerGroup(ordersOf(teller)), kgo.ConsumeTopics(ordersOf(teller)), kgo.FetchMaxWait(50*time.Millisecond),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(50*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer session.Close()
			if err := b.work(ctx, session, teller); ctx.Err() == nil {
				t.Errorf("teller %d: %v", teller, err)
			}
		})
	}
	t.Cleanup(b.stop)
	return b
}

// work aborts some transactions, with wrong balances in them.
func (b *bank) work(ctx context.Context, session *kgo.GroupTransactSession, teller int) error {
	balances, key := make(map[int32]int), []byte(ordersOf(teller))
	for attempt := 1; ; attempt++ {
		fetches := session.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		if fetches.Empty() {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		order, next, commit := int(fetches.Records()[0].Offset), maps.Clone(balances), attempt%8 != 0
		records := []*kgo.Record{{Topic: "ledger", Partition: int32(order % ledgers), Key: key, Value: fmt.Append(nil, order)}}
		for _, account := range transfer(next, order) {
			if !commit {
				next[account] = 1 << 40
			}
			records = append(records, &kgo.Record{Topic: "accounts", Partition: account, Key: key, Value: fmt.Append(nil, next[account])})
		}
		if err := session.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		committed, err := session.End(ctx, kgo.TransactionEndTry(commit))
		if err != nil {
			return err
		}
		if committed {
			balances = next
			b.commits[teller].Add(1)
		}
	}
}

// await returns when every teller has committed so many more transactions.
func (b *bank) await(t *testing.T, more int64) {
	for i := range b.commits {
		want := b.commits[i].Load() + more
		testwait.True(t, "commits", func() bool { return b.commits[i].Load() >= want || t.Failed() })
	}
}

// readDecided returns the committed records of a topic on a single node, where nothing may be open.
func readDecided(t *testing.T, client *kgo.Client, topic string, partitions int32) (all []*kgo.Record) {
	t.Helper()
	for p := range partitions {
		var got testcluster.Committed
		testwait.True(t, "the topic "+topic, func() (ok bool) {
			var err error
			got, err = testcluster.ReadCommitted(t.Context(), client, 1, topic, p)
			return err == nil
		})
		if got.LastStable != got.HighWatermark {
			t.Errorf("%s/%d has an open transaction at offset %d", topic, p, got.LastStable)
		}
		for _, r := range got.Records {
			r.Partition, all = p, append(all, r)
		}
	}
	return all
}

// audit checks the books of a bank that was restored with a suffix to its topics' names.
func audit(t *testing.T, client *kgo.Client, suffix string) {
	t.Helper()
	ledger, balances := readDecided(t, client, "ledger"+suffix, ledgers), readDecided(t, client, "accounts"+suffix, accounts)
	for teller := range tellers {
		name := ordersOf(teller)
		offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), name)
		done, ok := offsets.Lookup(name+suffix, 0)
		if err != nil || !ok {
			t.Fatalf("group %s has %v, %v", name, offsets, err)
		}
		var orders, wantOrders []int
		have, want := make(map[int32]int), make(map[int32]int)
		for order := range int(done.At) {
			wantOrders = append(wantOrders, order)
			transfer(want, order)
		}
		for _, r := range slices.Concat(ledger, balances) {
			switch n, _ := strconv.Atoi(string(r.Value)); {
			case string(r.Key) != name:
			case slices.Contains(ledger, r):
				orders = append(orders, n)
			default:
				have[r.Partition] = n
			}
		}
		if slices.Sort(orders); !slices.Equal(orders, wantOrders) {
			t.Errorf("%s%s: the group is at %d, and the ledger has %d orders", name, suffix, done.At, len(orders))
		}
		if !maps.Equal(have, want) {
			t.Errorf("%s%s: the balances after %d orders are %v, want %v", name, suffix, done.At, have, want)
		}
	}
}
