package testcluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestDashboardTailOfTransactions: the tail looks past markers and aborted records.
func TestDashboardTailOfTransactions(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	r := c.transacting(t, "t")
	p, other := r.producer(), c.Client(kgo.TransactionalID("other"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.run(p, "first", kgo.TryCommit)
	r.run(p, "second", kgo.TryCommit)
	r.run(p, "aborted", kgo.TryAbort)
	r.begin(p, "last stable")
	r.begin(other, "open")
	r.end(p, kgo.TryAbort)
	testwait.True(t, "the last markers", func() bool { return r.unstable() == 3*2 })
	for query, want := range map[string][]string{
		"partition=0&count=2&isolation=read_uncommitted": {"open", "last stable"},
		"partition=0&isolation=read_uncommitted":         {"open", "last stable", "aborted", "second", "first"},
		"partition=0&count=1&isolation=read_committed":   {"second"},
		"isolation=": {"second", "second", "second", "first", "first", "first"},
	} {
		cut := "newer records are not shown, because a transaction before them is still open"
		if strings.Contains(query, "uncommitted") {
			cut = ""
		}
		tail, code := whole(t, c.Member(1), "records?topic=t&"+query, func(tail dashboard.Tail) bool { return tail.Cut == cut })
		var got []string
		for _, record := range tail.Records {
			got = append(got, record.Value.Text)
		}
		if code != 200 || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: %d %q, want %q", query, code, got, want)
		}
	}
	if code := board(t, c.Member(1), "records?topic=t&isolation=serializable", nil); code != 400 {
		t.Errorf("an unknown level: %d", code)
	}
}
