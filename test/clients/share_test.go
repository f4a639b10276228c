package clients

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// eachRoute runs a test against the nodes and against the gateway, in parallel. name is free for a topic and a group.
func (c *cluster) eachRoute(t *testing.T, client string, shortViaGateway bool, test func(t *testing.T, brokers, name string)) {
	for route, brokers := range map[string]string{"direct": strings.Join(c.Kafka, ","), "gateway": c.gateway} {
		t.Run(client+"-"+route, func(t *testing.T) {
			if route == "gateway" && !shortViaGateway {
				onlyWithAll(t)
			}
			t.Parallel()
			test(t, brokers, client+"-"+route)
		})
	}
}

// finish runs a program to its end, and returns its standard output.
func finish(t *testing.T, env []string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*longWait)
	defer cancel()
	var stdout, stderr output
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(child.Environ(), env...), &stdout, &stderr
	check(t, child.Start(cmd))
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s\n%s", args[0], err, stdout.String(), tail(stderr.String()))
	}
	return stdout.String()
}

// TestShareFranzGo runs franz-go's own tests of share groups, unchanged, from the module cache.
func TestShareFranzGo(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "kgo.test")
	finish(t, nil, "go", "test", "-c", "-vet=off", "-o", program, "github.com/twmb/franz-go/pkg/kgo")
	c := startCluster(t)
	c.startGateway()
	var groups []string
	for i := range 500 {
		groups = append(groups, fmt.Sprint("probe-", i))
	}
	// TestShareGroupOffsetsAdmin does not retry while a coordinator loads.
	waitFor(t, "all coordinators", time.Minute, func() error { return c.adm.FetchManyOffsets(t.Context(), groups...).Error() })
	c.eachRoute(t, "franz-go", false, func(t *testing.T, brokers, _ string) {
		env := []string{"KGO_SEEDS=" + brokers}
		if !*all {
			env = append(env, "KGO_TEST_RECORDS=20000") // instead of 500,000
		}
		out := finish(t, env, program, "-test.v", "-test.parallel=4", "-test.run=^TestShareGroup")
		if strings.Contains(out, "--- SKIP") || strings.Count(out, "\n--- PASS: TestShareGroup") < 4 {
			t.Errorf("want four tests to pass, and none to skip:\n%s", out)
		}
	})
}

func TestShareConsumers(t *testing.T) {
	t.Parallel()
	classPath, modules := need(t, toolsPath), need(t, schemaModules)
	c := startCluster(t)
	c.startGateway()
	// work takes the expected deliveries as VALUE:COUNT, sorted.
	work := func(deliveries string, command ...string) func(*testing.T, string, string) {
		return func(t *testing.T, brokers, name string) {
			want := strings.Fields(deliveries)
			var values []string
			for _, delivery := range want {
				value, _, _ := strings.Cut(delivery, ":")
				values = append(values, value)
			}
			values = slices.Compact(values)
			c.fillQueue(t, name, values...)
			got := strings.Fields(finish(t, []string{"PYTHONPATH=" + modules}, slices.Concat(command, []string{brokers, name, fmt.Sprint(len(want))})...))
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("deliveries %v, want %v", got, want)
			}
			c.awaitDrained(t, name, name, len(values))
		}
	}
	const common, poison = "ACCEPT:1 REJECT:1 RELEASE:1 RELEASE:2 ", "poison:1 poison:2 poison:3 poison:4 poison:5"
	c.eachRoute(t, "java", false, work(common+"RENEW:1 RENEW:1 "+poison, java(classPath, "ShareWorker")...))
	c.eachRoute(t, "python", true, work(common+poison, "python3", "python/share_worker.py"))
	c.eachRoute(t, "tools", false, func(t *testing.T, brokers, name string) {
		c.fillQueue(t, name, "one", "two", "three")
		useShareGroups(startTools(t, []string{brokers}), name)
	})
}

// fillQueue creates a topic with some records, and has the share group of the same name start at the first.
func (c *cluster) fillQueue(t *testing.T, name string, values ...string) {
	t.Helper()
	_, err := c.shell("raftsman group config set " + name + " share.auto.offset.reset=earliest")
	check(t, err, c.create(t.Context(), name, 1))
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: name, Value: []byte(value)})
	}
	check(t, c.cl.ProduceSync(t.Context(), records...).FirstErr())
}

// awaitDrained waits until a share group is done with all records of a topic's partition 0.
func (c *cluster) awaitDrained(t *testing.T, group, topic string, records int) {
	t.Helper()
	waitFor(t, "an empty queue", time.Minute, func() error {
		described, err := c.adm.DescribeShareGroupOffsets(t.Context(), group)
		if o, _ := described[group].Offsets.Lookup(topic, 0); o.StartOffset != int64(records) || o.Lag != 0 {
			return errors.Join(fmt.Errorf("%+v", described), err)
		}
		return nil
	})
}

func useShareGroups(k *tools, name string) {
	groups := "kafka-share-groups --group " + name
	consume := fmt.Sprintf("kafka-console-share-consumer --group %s --topic %[1]s --timeout-ms 120000", name)
	row := fmt.Sprintf(`^%s\s+%[1]s\s+0\s+`, name)
	k.does("kafka-features describe", `share.version\s.*FinalizedVersionLevel: 2`)
	k.does(consume+" --max-messages 3", `\Aone\ntwo\nthree\n`)
	k.does("kafka-share-groups --list", "^"+name+"$")
	k.shows(groups+" --describe", row+`3\s+0\s*$`)
	k.shows(groups+" --describe --state", `\sEmpty\s+0`)
	k.does(groups+" --reset-offsets --to-earliest --execute --topic "+name, row+`0\s*$`)
	k.shows(groups+" --describe", row+`0\s+3\s*$`)
	k.does(consume+" --max-messages 3 --reject --formatter-property print.delivery=true", `\ADelivery:1\tone\n`)
	k.shows(groups+" --describe", row+`3\s+0\s*$`)
	k.shows(groups+" --describe --state", `\sEmpty\s+0`)
	k.does(groups+" --delete-offsets --topic "+name, name+`\s+Successful`)
	k.does(groups+" --delete", "was successful")
	if r := k.run("kafka-share-groups --list", ""); r.Code != 0 || strings.Contains(r.Output, name) {
		k.t.Errorf("the list after the deletion: %+v", r)
	}
}

// TestShareManual follows docs/queues.md.
func TestShareManual(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	manual := readPage(t, "queues.md", "echo ", "/bin/echo ")
	prints := func(line string, patterns ...string) {
		t.Helper()
		check(t, toolResult{Output: manual.run(c, line)}.check(0, patterns...))
	}
	prints("raftsman topic create jobs --partitions 1")
	prints("raftsman group config set workers share.auto.offset.reset=earliest")
	prints("echo resize | raftsman produce jobs")
	prints("raftsman consume jobs --share-group workers --max 1", `\Aresize\n\z`)
	c.awaitDrained(t, "workers", "jobs", 1)
	prints("raftsman topic create dlq.jobs --config errors.deadletterqueue.group.enable=true")
	prints("raftsman group config set workers errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
	prints("raftsman group list", `^workers\s`)
	prints("raftsman group describe workers", `^jobs\s+0\s+1\s`)
	prints("raftsman group reset workers --to start --execute")

	ctx, cancel := context.WithTimeout(t.Context(), longWait)
	defer cancel()
	worker, err := kgo.NewClient(kgo.SeedBrokers(c.Kafka...), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.MaxConcurrentFetches(0))
	check(t, err)
	err = worker.PollFetches(ctx).Err()
	worker.MarkAcks(kgo.AckReject)
	err = errors.Join(err, worker.FlushAcks(ctx))
	worker.Close()
	check(t, err)
	c.awaitDrained(t, "workers", "jobs", 1)
	prints("raftsman consume dlq.jobs --format json", `"resize"`, "__dlq.errors.delivery.count")
	prints("raftsman group delete workers --yes")
}
