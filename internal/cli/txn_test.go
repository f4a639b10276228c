package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// txnCases are commandCases for a cluster with the open transaction "billing".
var txnCases = []commandCase{
	{path: "txn list", json: "-o json", fails: "--topic ordres"},
	{path: "txn describe", json: "billing -o json", fails: "biling"},
	{path: "txn abort", json: "billing --yes -o json", fails: "billing --topic orders"},
}

func TestTransactionCommands(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	t.Setenv("RAFTSMAN_BROKERS", c.Brokers()[0])
	expect := func(code int, line, want string) {
		t.Helper()
		out, errs, got := new(commandCase).typed(t, nil, line)
		if text := strings.Join(strings.Fields(out+errs), " "); got != code || !strings.Contains(text, want) || strings.HasPrefix(line, "consume") && code == 0 && text != want {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s%s", line, got, code, want, out, errs)
		}
	}
	expect(0, "topic create orders --partitions 1", "created")
	producer := c.Client(kgo.TransactionalID("billing"), kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0))
	for _, value := range []string{"committed", "aborted", "open"} {
		err := producer.BeginTransaction()
		if err == nil {
			err = producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()
		}
		if err == nil && value != "open" {
			err = producer.EndTransaction(t.Context(), value == "committed")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	id, _, _ := producer.ProducerID(t.Context())
	const stops = "warning: partition 0 stops at offset 4, where a transaction is still open: raftsman txn list --topic orders shows it, and --isolation read_uncommitted reads on"
	expect(0, "consume orders --isolation read_uncommitted", "committed aborted open")
	expect(0, "consume orders", "committed "+stops)
	expect(0, "consume orders --offset -4", "committed "+stops)
	expect(0, "consume orders --offset 4", stops)
	expect(0, "consume orders --until 3", "committed")
	expect(0, "consume orders --group g --max 1", "committed")
	expect(0, "group config set q share.auto.offset.reset=earliest", "")
	out := expectCommand(t, "consume orders --share-group q --timeout 3s", exitcode.Failed, "txn list --open")
	if out != "committed\n" {
		t.Errorf("a share group's member prints %q", out)
	}
	expect(exitcode.Usage, "consume orders --isolation serializable", "read_committed")
	expect(0, "txn list --open", "billing Ongoing")
	expect(0, "txn list --topic orders", fmt.Sprintf("0 4 %d 2 billing", id))
	expect(0, "txn describe billing", "partitions of orders 0")
	expect(exitcode.Refused, fmt.Sprint("txn abort --yes --topic orders --producer ", id), `belongs to the id "billing"`)
	for _, tc := range txnCases {
		golden(t, filepath.Join("cli", strings.ReplaceAll(tc.path, " ", "-")), tc.try(t, nil))
	}
	expect(0, "txn abort --yes billing", "no open transaction")
	expect(0, "txn list --topic orders -o json", "[]")
	expect(0, "consume orders", "committed")
	expect(0, "consume orders --offset 4 --isolation read_uncommitted", "open")
	expectLine(t, 0, "plain\n", "produce orders")
	expect(0, "consume orders --share-group q --max 1", "plain")
	if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
		t.Error("the aborted transaction commits")
	}
}
