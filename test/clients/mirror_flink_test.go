package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestMirrorFlink follows the manual to move a job with an exactly-once sink. Its savepoint has Kafka's
// offsets, which transaction markers set apart from the number of records.
func TestMirrorFlink(t *testing.T) {
	onlyWithAll(t)
	path := need(t, flinkPath)
	l := link{t, "kafka", startKafka(t), startCluster(t)}
	manual := readPage(t, "operations/migration.md", "kafka-1:9092", l.from.Kafka[0])
	l.from.newTopic("numbers", 1)
	l.from.newTopic("copies", 1)
	written := 0
	write := func(c *cluster) {
		cl, err := kgo.NewClient(append(ownOptions(c.Kafka), kgo.TransactionalID("numbers"))...)
		check(t, err)
		defer cl.Close()
		var records []*kgo.Record
		for range 1000 {
			records = append(records, &kgo.Record{Topic: "numbers", Value: fmt.Append(nil, written)})
			written++
		}
		check(t, cl.BeginTransaction(), cl.ProduceSync(t.Context(), records...).FirstErr(), cl.EndTransaction(t.Context(), kgo.TryCommit))
	}
	runJob := func(c *cluster, sink string) *harness.Process {
		job := c.Spawn("flink", java(path, "Copy", strings.Join(c.Kafka, ","), "never", sink, l.from.Dir)...)
		write(c)
		follow(t, c.Kafka, "copies", consecutive()).await(written, job)
		return job
	}

	manual.run(l.to, "raftsman mirror create kafka --from kafka-1:9092")
	job := runJob(l.from, "to-kafka")
	write(l.from)
	l.from.writeFile("stop", "")
	eventually(t, "the savepoint", func() error { return equal("the job's exit", job.Exited(), true) })
	check(t, equal("its exit code", job.State().ExitCode(), 0))
	write(l.from)
	manual.run(l.to, "raftsman mirror promote kafka")
	runJob(l.to, "to-raftsman")
	check(t, equal("the number of copies", len(readStable(t, l.to.Kafka, "copies")), written))
}
