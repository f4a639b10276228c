package mirror_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDivergenceBeginsAtTheAbortedTransaction(t *testing.T) {
	d := startDrill(t)
	producer := d.primary.Client(kgo.TransactionalID("shop"))
	d.primary.must(nil, producer.BeginTransaction())
	d.primary.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).First())
	d.standby.status("a", `"open_transactions":1`)
	d.standby.post("a/promote", `{"force":true}`, "promoting")
	d.standby.status("a", `"first_offset":1}]`, `"first_aborted":1`)
	d.primary.must(nil, producer.EndTransaction(t.Context(), kgo.TryCommit))

	// Both logs now have the same length, and opposite markers.
	d.run("", "<nil>")
	d.primary.status("a", `"diverged_at":1`, "raftsman mirror recopy")
	d.refuses(d.primary)
}
