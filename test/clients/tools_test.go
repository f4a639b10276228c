package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// toolClasses are the main classes of Kafka's scripts, below org.apache.kafka.tools.
var toolClasses = map[string]string{
	"kafka-topics":           "TopicCommand",
	"kafka-acls":             "AclCommand",
	"kafka-configs":          "ConfigCommand",
	"kafka-consumer-groups":  "consumer.group.ConsumerGroupCommand",
	"kafka-transactions":     "TransactionsCommand",
	"kafka-console-producer": "ConsoleProducer",
	"kafka-console-consumer": "consumer.ConsoleConsumer",
	"kafka-get-offsets":      "GetOffsetShell",
	"kafka-features":         "FeatureCommand",

	"kafka-share-groups":           "consumer.group.ShareGroupCommand",
	"kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
}

// tools is a JVM that runs Kafka's command-line tools: java/tools/Tools.java.
type tools struct {
	t        *testing.T
	brokers  []string
	commands *json.Encoder
	results  *json.Decoder
	stderr   output
}

type toolResult struct {
	Code           int
	Output, Errors string
}

func startTools(t *testing.T, brokers []string) *tools {
	t.Helper()
	args := java(need(t, toolsPath), "Tools")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	t.Cleanup(cancel)
	k := &tools{t: t, brokers: brokers}
	cmd.Stderr = &k.stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context has killed it
	k.commands, k.results = json.NewEncoder(in), json.NewDecoder(out)
	return k
}

// run runs a command line, to which it adds --bootstrap-server.
func (k *tools) run(line, input string) toolResult {
	k.t.Helper()
	words := strings.Fields(line)
	err := k.commands.Encode(map[string]any{
		"main":  "org.apache.kafka.tools." + toolClasses[words[0]],
		"args":  slices.Concat([]string{"--bootstrap-server", strings.Join(k.brokers, ",")}, words[1:]),
		"input": input,
	})
	var r toolResult
	if err == nil {
		err = k.results.Decode(&r)
	}
	if err != nil {
		k.t.Fatalf("%s: %v; the JVM wrote: %s", line, err, tail(k.stderr.String()))
	}
	return r
}

// check returns an error unless the tool exited with the code and printed a match of each pattern.
func (r toolResult) check(code int, patterns ...string) error {
	said := r.Output + r.Errors
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(said) {
			return fmt.Errorf("no %q in:\n%s", pattern, said)
		}
	}
	if r.Code != code {
		return fmt.Errorf("exit code %d, want %d:\n%s", r.Code, code, said)
	}
	return nil
}

// does runs a command once, which must succeed and print the patterns.
func (k *tools) does(line string, patterns ...string) {
	k.t.Helper()
	if err := k.run(line, "").check(0, patterns...); err != nil {
		k.t.Fatalf("%s: %v", line, err)
	}
}

// refuses runs a command once, which must fail and print the pattern.
func (k *tools) refuses(line, pattern string) {
	k.t.Helper()
	if err := k.run(line, "").check(1, pattern); err != nil {
		k.t.Fatalf("%s: %v", line, err)
	}
}

// shows repeats a command until it prints the patterns: a change reaches some nodes later than others.
func (k *tools) shows(line string, patterns ...string) {
	k.t.Helper()
	waitFor(k.t, line, time.Minute, func() error { return k.run(line, "").check(0, patterns...) })
}

// TestTools uses Kafka's command-line tools as an operator would.
func TestTools(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	k := startTools(t, c.Kafka)
	k.does("kafka-features describe", `metadata.version\s.*FinalizedVersionLevel: 4.0-IV3`)
	useTopics(k)
	useConfigs(k)
	useConsole(k)
	useGroups(k)
	useTransactions(k, c)
	k.does("kafka-topics --delete --topic orders")
	k.shows("kafka-topics --list --exclude-internal", `\Apayments\n\z`)
}

func useTopics(k *tools) {
	k.does("kafka-topics --create --topic orders --partitions 1 --config retention.ms=3600000", "Created topic orders")
	k.refuses("kafka-topics --create --topic orders", "already exists")
	k.refuses("kafka-topics --create --topic wide --replication-factor 5", "(?i)replication factor")
	k.shows("kafka-topics --describe --topic orders", `PartitionCount: 1\s+ReplicationFactor: 3\s+Configs: .*retention.ms=3600000`,
		`Partition: 0\s+Leader: [123]\s+Replicas: \d,\d,\d\s+Isr: \d,\d,\d`)
	k.shows("kafka-topics --alter --topic orders --partitions 2")
	k.shows("kafka-topics --describe --topic orders", `Partition: 1\s+Leader: [123]`)
}

func useConfigs(k *tools) {
	k.does("kafka-configs --alter --topic orders --add-config max.message.bytes=2000000 --delete-config retention.ms", "Completed updating config for topic orders")
	k.shows("kafka-configs --describe --topic orders", `\A.*\n\s+max.message.bytes=2000000 .*\n\z`)
	k.refuses("kafka-configs --alter --topic orders --add-config retention.ms=soon", "Invalid value soon")
	k.does("kafka-configs --alter --broker-defaults --add-config log.retention.ms=7200000")
	k.shows("kafka-configs --describe --topic orders --all", `^\s+retention.ms=7200000 .*DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms`)
}

func useConsole(k *tools) {
	const produce = "kafka-console-producer --topic orders --reader-property parse.key=true --reader-property key.separator=:"
	if err := k.run(produce, "k:one\nk:two\nk:three\n").check(0); err != nil {
		k.t.Fatalf("%s: %v", produce, err)
	}
	k.shows("kafka-get-offsets --topic orders", `^orders:0:3\norders:1:0$`)
	k.does("kafka-console-consumer --topic orders --group billing --from-beginning --max-messages 2 --formatter-property print.key=true", `\Ak\tone\nk\ttwo\n`)
}

func useGroups(k *tools) {
	k.does("kafka-consumer-groups --list", "^billing$")
	k.does("kafka-consumer-groups --describe --group billing", `^billing\s+orders\s+0\s+2\s+3\s+1\s`)
	k.shows("kafka-consumer-groups --describe --group billing --state", `\sEmpty\s+0`)
	k.does("kafka-consumer-groups --reset-offsets --group billing --topic orders:0 --shift-by -1 --execute", `^billing\s+orders\s+0\s+1\s*$`)
	k.does("kafka-console-consumer --topic orders --group billing --max-messages 2", `\Atwo\nthree\n`)
	k.does("kafka-consumer-groups --delete-offsets --group billing --topic orders:0", `orders\s+0\s+Successful`)
	k.does("kafka-consumer-groups --delete --group billing", "was successful")
}

func useTransactions(k *tools, c *cluster) {
	ctx, cancel := context.WithTimeout(k.t.Context(), 3*time.Minute)
	defer cancel()
	tr := trial{cluster: c, topic: "payments"}
	if err := tr.create(ctx, tr.topic, 2); err != nil {
		k.t.Fatal(err)
	}
	open, err := tr.leaveOpen(ctx, "franz-go", 0, true)
	if err != nil {
		k.t.Fatal(err)
	}
	defer open.kill()
	k.shows("kafka-transactions list", `^payments\s+[123]\s+\d+\s+Ongoing`)
	k.does("kafka-transactions describe --transactional-id payments", `\sOngoing\s.*payments-[01],payments-[01]`)
	k.does("kafka-transactions describe-producers --topic payments --partition 0", `^(-?\d+\s+){5}0\s*$`)
	k.does("kafka-transactions find-hanging --topic payments --max-transaction-timeout 0", `\ATopic\s.*\n\z`)
	k.does("kafka-transactions forceTerminateTransaction --transactionalId payments")
	if _, err := open.leave(ctx); err == nil {
		k.t.Fatal("a terminated transaction was committed")
	}
	if _, err := do(ctx, "franz-go", tr.transactions(1, true)); err != nil {
		k.t.Fatal(err)
	}
	k.shows("kafka-transactions list", `^payments\s+[123]\s+\d+\s+CompleteCommit`)
	k.does("kafka-console-consumer --topic payments --partition 0 --offset earliest --max-messages 1 --isolation-level read_committed", `\A1\n`)
}

// TestReplicaVerification runs kafka-replica-verification, which reads every replica and never exits.
func TestReplicaVerification(t *testing.T) {
	onlyWithAll(t)
	c := startCluster(t)
	c.startGateway()
	if err := c.create(t.Context(), "orders", 1); err != nil {
		t.Fatal(err)
	}
	if err := c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for name, broker := range map[string]string{"direct": c.Kafka[0], "through-gateway": c.gateway} {
		tool := c.Spawn(name, java(need(t, kafkaJars)+"/*", "org.apache.kafka.tools.ReplicaVerificationTool",
			"--broker-list", broker, "--topics-include", "orders", "--time", "-2", "--report-interval-ms", "100")...)
		waitFor(t, "a report", time.Minute, func() error {
			return toolResult{Output: tool.Tail(2000)}.check(0, "max lag is 0 for partition orders-0 at offset 1 ")
		})
		tool.Kill()
	}
}
