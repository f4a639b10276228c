package cli

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestBackupAndDebugShowTransactions runs the commands on a committed, an aborted and an open one.
func TestBackupAndDebugShowTransactions(t *testing.T) {
	clitest.ClearEnv(t)
	ctx, data, dir := t.Context(), t.TempDir(), t.TempDir()
	c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DataDir, cfg.WAL = data, node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20} })
	p := c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("orders"))
	begin := func() error {
		return errors.Join(p.BeginTransaction(), p.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr())
	}
	if err := errors.Join(begin(), p.EndTransaction(ctx, kgo.TryCommit), begin(), p.EndTransaction(ctx, kgo.TryAbort), begin()); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "both markers", func() bool {
		ends, err := kadm.NewClient(p).ListEndOffsets(ctx, "orders")
		return err == nil && ends["orders"][0].Offset == 5
	})
	want := func(args string, code int, says ...string) {
		t.Helper()
		out, errs, got := typed(ctx, args)
		for _, text := range says {
			if got != code || !strings.Contains(out+errs, text) {
				t.Errorf("%s: exit code %d, want %d and %q in\n%s%s", args, got, code, text, out, errs)
			}
		}
	}
	at := " --brokers " + c.Brokers()[0]
	want("backup create "+dir+at+" -o json", 0, "commits were held back for", `"atomic": true`)

	// The next one resumes a plan that was made without a cut.
	place, err := backup.Open(dir, backup.PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := backup.Find(ctx, place, "")
	if err != nil {
		t.Fatal(err)
	}
	m.ID, m.Completed, m.Atomicity = "29991122T021500.000Z", time.Time{}, &backup.Atomicity{Reason: "some reason"}
	m.Topics[0].Partitions[0] = backup.Partition{End: 5}
	plan, err := json.Marshal(m)
	if err := errors.Join(err, place.Put(ctx, fmt.Sprintf("backups/%s/plan-%x.json", m.ID, sha256.Sum256(plan)), plan)); err != nil {
		t.Fatal(err)
	}
	want("backup create "+dir+at, exitcode.Failed, "complete", "is not atomic", "some reason")
	want("backup list "+dir, 0, "is not atomic")
	want("backup verify "+dir, 0, "is not atomic")
	want("backup restore "+dir+at, exitcode.Refused, "is atomic, and the newest may have a part of a transaction")
	want("backup restore "+dir+at+" --id "+m.ID+" --rename orders=again --http "+c.Member(1).Node.HTTPAddr(), 0, "restored in part: some reason")

	if out, _, _ := typed(ctx, "debug wal --topic orders "+data); !strings.Contains(out, "crc ok  transactions") {
		t.Errorf("the write-ahead log shows no transactions:\n%s", out)
	}
	filler := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	testwait.True(t, "the write-ahead log to fill, so that a manifest is written", func() bool {
		err := filler.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 500<<10)}).FirstErr()
		out, _, _ := typed(ctx, "debug manifest --topic orders "+data)
		return err == nil && strings.Contains(out, "next offset")
	})
	c.Stop(1)
	want("debug segment --records --topic orders "+data, 0, "commit marker", "abort marker", "0 corrupt places")
	want("debug manifest --topic orders "+data, 0, "open transaction from offset 4", "1 aborted transaction")
}
