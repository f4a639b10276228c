//go:build differential

package differential

import (
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

var update = flag.Bool("update", false, "record Kafka's responses in "+recordedFile)

// TestKafka checks that Kafka still responds as it is recorded.
func TestKafka(t *testing.T) {
	results := run(t, startKafka(t))
	recorded := readSections(t, recordedFile)
	if *update {
		maps.Copy(recorded, results)
		writeRecording(t, recorded)
		return
	}
	want := byCase(t, recorded)
	for name, got := range byCase(t, results) {
		if got != want[name] {
			t.Errorf("%s\nrecorded: %s\n   Kafka: %s", name, want[name], got)
		}
	}
}

func writeRecording(t *testing.T, results map[string][]result) {
	var text strings.Builder
	for _, scenario := range slices.Sorted(maps.Keys(scenarios)) {
		fmt.Fprintln(&text, "#", scenario)
		for _, r := range results[scenario] {
			fmt.Fprintln(&text, r.name+arrow+r.response)
		}
	}
	if err := os.WriteFile(recordedFile, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// settleKafka makes two changes and waits for each. A broker applies changes in order, and shows
// one before it has finished applying it.
func settleKafka(s *session) {
	barrier := newSession(s.T, target{addr: s.addr}, "barrier-"+s.prefix)
	defer barrier.disconnect()
	for range 2 {
		barrier.set("n", time.Now().UnixMicro()%1e9+1)
		barrier.must("AlterClientQuotas 1 {Entries: {Entity: {Type: client-id, Name: @}, Ops: {Key: producer_byte_rate, Value: $n}}}")
		barrier.await(strings.ReplaceAll(fmt.Sprint("Value=", float64(barrier.number(barrier.vars["n"]))), "+", `\+`),
			"DescribeClientQuotas 1 {Components: {EntityType: client-id, Match: @}}")
	}
}

// java runs a class from the jars in the directory KAFKA_JARS.
func java(t *testing.T, class string, args ...string) *exec.Cmd {
	jars := os.Getenv("KAFKA_JARS")
	if found, _ := filepath.Glob(filepath.Join(jars, "kafka_2.*.jar")); len(found) == 0 {
		t.Fatalf("KAFKA_JARS=%s has no broker: give the directory libs of a Kafka release, or run make test-differential", jars)
	}
	flags := []string{"-Xmx400M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(jars, "*"), class}
	return exec.CommandContext(t.Context(), "java", append(flags, args...)...)
}

// startKafka starts a broker with the settings of startRaftsman.
func startKafka(t *testing.T) target {
	addrs, err := freeport.Addrs(3)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	settings := []string{
		"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@" + addrs[1], "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://" + addrs[0] + ",CONTROLLER://" + addrs[1] + ",SASL_PLAINTEXT://" + addrs[2], "log.dirs=" + filepath.Join(dir, "data"),
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", "log.cleaner.dedupe.buffer.size=2097152",
		"offsets.topic.num.partitions=2", "offsets.topic.replication.factor=1", "group.consumer.assignment.interval.ms=0",
		"group.consumer.assignor.offload.enable=false",
		"transaction.state.log.num.partitions=2", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=100",
		"share.coordinator.state.topic.num.partitions=2", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"group.share.assignment.interval.ms=0", "group.share.assignor.offload.enable=false",
	}
	settings = append(settings, shareLimits...)
	if err := os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := java(t, "kafka.tools.StorageTool", "format", "-t", "cmFmdHNtYW4tZGlmZmVyLQ", "-c", file).CombinedOutput(); err != nil {
		t.Fatalf("format Kafka's storage: %v: %s", err, out)
	}
	var log strings.Builder
	broker := java(t, "kafka.Kafka", file)
	broker.Stdout, broker.Stderr = &log, &log
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- broker.Wait(); close(ended) }()
	t.Cleanup(func() { <-ended })
	for {
		select {
		case err := <-ended:
			t.Fatalf("Kafka ended: %v: %s", err, &log)
		case <-time.After(100 * time.Millisecond):
		}
		if conn, err := net.Dial("tcp", addrs[0]); err == nil {
			conn.Close()
			return target{addr: addrs[0], loginAddr: addrs[2], settle: settleKafka}
		}
	}
}
