package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestFlink has Flink copy a topic through its exactly-once sink. The job fails once and returns to
// a checkpoint, and then the leader of its output is killed.
func TestFlink(t *testing.T) {
	onlyWithAll(t)
	const round = 20_000
	path := need(t, flinkPath)
	c := startCluster(t)
	for _, topic := range []string{"numbers", "copies"} {
		if err := c.create(t.Context(), topic, 1); err != nil {
			t.Fatal(err)
		}
	}
	job := c.Spawn("flink", java(path, "Copy", strings.Join(c.Kafka, ","), fmt.Sprint(2*round-1))...)
	copied := follow(t, c.Kafka, "copies", consecutive())
	written := 0
	write := func() {
		var records []*kgo.Record
		for range round {
			records = append(records, &kgo.Record{Topic: "numbers", Value: fmt.Append(nil, written)})
			written++
		}
		if err := c.cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		write()
		copied.await(written, job)
	}
	if !strings.Contains(job.Output(), "planned failure") {
		t.Fatal("the job did not fail")
	}
	write()
	c.killLeader("copies")
	write()
	copied.await(written, job)
	if n := len(readStable(t, c.Kafka, "copies")); n != written {
		t.Fatalf("%d copies of %d records", n, written)
	}
	stored := len(readStable(t, c.Kafka, "copies", kgo.FetchIsolationLevel(kgo.ReadUncommitted())))
	t.Logf("%d records committed, %d aborted", written, stored-written)
}
