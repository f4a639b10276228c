package testcluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestLagMetrics has in each partition two committed records, three and two hours old, a marker, an
// aborted record and another marker. The seconds count from when a record was stored, and not from its timestamp.
func TestLagMetrics(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	writer := c.Client(kgo.TransactionalID("w"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(writer)
	_, err := admin.CreateTopic(t.Context(), 3, 3, nil, "t")
	must(err)
	write := func(end kgo.TransactionEndTry, hours ...time.Duration) {
		var records []*kgo.Record
		for _, h := range hours {
			for p := range int32(3) {
				records = append(records, &kgo.Record{Topic: "t", Partition: p, Timestamp: time.Now().Add(-h * time.Hour)})
			}
		}
		must(writer.BeginTransaction())
		must(writer.ProduceSync(t.Context(), records...).FirstErr())
		must(writer.EndTransaction(t.Context(), end))
	}
	write(kgo.TryCommit, 3, 2)
	write(kgo.TryAbort, 1)

	groups := map[string]struct{ offset, records int64 }{"new": {0, 15}, "behind": {1, 12}, "done": {2, 0}, "ahead": {99, 0}}
	for name, g := range groups {
		var offsets kadm.Offsets
		for p := range int32(3) {
			offsets.AddOffset("t", p, g.offset, -1)
		}
		testwait.For(t, "a commit", func() error { return admin.CommitAllOffsets(t.Context(), name, offsets) })
	}
	for name, g := range groups {
		value := func(metric string) int64 {
			series := fmt.Sprintf(`raftsman_group_%s{group=%q,topic="t"}`, metric, name)
			return int64(max(c.metric(t, 1, series), c.metric(t, 2, series), c.metric(t, 3, series)))
		}
		testwait.For(t, "the lag of "+name, func() error {
			records := value("lag_records")
			seconds := value("lag_seconds")
			secondsFit := (seconds > 0) == (g.records > 0) && seconds < 600
			if records != g.records || !secondsFit || value("active") != 1 {
				return fmt.Errorf("%d records and %d s, want %+v", records, seconds, g)
			}
			return nil
		})
	}
}
