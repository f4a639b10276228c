package testcluster

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestShareCommandLeavesOpenTransactionsAlone(t *testing.T) {
	t.Parallel()
	q := startLetterCluster(t).filledLetterQueue("jobs", 2, 0, false).withoutLetters()
	gateway := q.startKafkaGateway()
	prints := func(brokers, flags, want string) {
		t.Helper()
		var out bytes.Buffer
		line := "consume jobs --share-group jobs --brokers " + brokers + " " + flags
		err := cli.Execute(t.Context(), strings.Fields(line), &out, io.Discard, dial.TCP(0))
		expect.That(out.String(), err != nil).Is(t, want, want == "")
	}
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	produce := func(client *kgo.Client, partition int32, value string) {
		t.Helper()
		mustSucceed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Partition: partition, Value: []byte(value)}).FirstErr())
	}
	producer := q.Client(manual, kgo.TransactionalID("billing"))
	mustSucceed(t, producer.BeginTransaction())
	produce(producer, 0, "aborted")
	mustSucceed(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	mustSucceed(t, producer.BeginTransaction())
	produce(producer, 0, "late")
	produce(q.Client(manual), 1, "plain")

	prints(q.Brokers()[0], "--max 1 --timeout 20s", "plain\n")
	for _, brokers := range []string{q.Brokers()[0], gateway, gateway} { // more often than the delivery limit
		prints(brokers, "--timeout 1s", "")
	}
	mustSucceed(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	prints(gateway, "--max 1 --timeout 20s", "late\n")
}
