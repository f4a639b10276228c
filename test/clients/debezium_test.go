package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestDebezium has Debezium capture a PostgreSQL table: a snapshot, then changes, and further
// changes after the topic's leader is killed. Each must arrive once, and in order.
func TestDebezium(t *testing.T) {
	onlyWithAll(t)
	const topic = "shop.public.orders"
	jars := need(t, debeziumJars)
	c := startCluster(t)
	port, sql := c.startPostgres()
	sql("create table orders (id int primary key, status text); insert into orders values (1, 'new')")

	rest := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)[0])
	settings := c.writeFile("worker.properties", fmt.Sprintf(workerSettings, strings.Join(c.Kafka, ","), rest))
	worker := c.Spawn("worker", java(jars+"/*", "org.apache.kafka.connect.cli.ConnectDistributed", settings)...)
	waitFor(t, "the worker", 3*time.Minute, func() error {
		worker.MustRun()
		return callWorker(rest, "GET", "/health", nil, nil)
	})
	runConnector(t, rest, "shop", map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "exactly.once.support": "required",
		"database.hostname": "127.0.0.1", "database.port": port, "database.user": "postgres", "database.dbname": "postgres",
		"topic.prefix": "shop", "topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "3",
		"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
	})
	changes := follow(t, c.Kafka, topic, func(*kgo.Record) error { return nil })
	changes.await(1, worker)
	sql("insert into orders values (2, 'new'); update orders set status = 'paid' where id = 1")
	changes.await(3, worker)
	c.killLeader(topic)
	sql("delete from orders where id = 2")
	changes.await(5, worker)

	var got []string
	for _, r := range readStable(t, c.Kafka, topic) {
		var change struct {
			Op    string
			After struct{ Status string }
		}
		if r.Value == nil {
			change.Op = "tombstone"
		} else if err := json.Unmarshal(r.Value, &change); err != nil {
			t.Fatal(err)
		}
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Key, change.Op, change.After.Status)))
	}
	want := []string{"Struct{id=1} r new", "Struct{id=2} c new", "Struct{id=1} u paid", "Struct{id=2} d", "Struct{id=2} tombstone"}
	if !slices.Equal(got, want) {
		t.Fatalf("the topic has %q, want %q", got, want)
	}
}

// startPostgres starts Debian's PostgreSQL, and returns its port and a function that runs statements.
func (c *cluster) startPostgres() (port string, sql func(string)) {
	t := c.t
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Fatal("PostgreSQL is missing: run this test with `make test-clients-all`, which installs it")
	}
	// PostgreSQL refuses to run as root, and its own user cannot enter the test's directory.
	command := func(program string, args ...string) []string {
		return append([]string{"setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--pdeathsig=keep", filepath.Join(filepath.Dir(found[0]), program)}, args...)
	}
	run := func(args ...string) error {
		if said, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%q: %w: %s", args, err, said)
		}
		return nil
	}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("/tmp", "postgres")
	must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(run("chown", "postgres", dir))
	must(run(command("initdb", "--auth=trust", "--no-sync", "--no-locale", "--encoding=UTF8", dir)...))

	port = fmt.Sprint(harness.Ports(t, 1)[0])
	server := c.Spawn("postgres", command("postgres", "-D", dir, "-k", dir, "-h", "127.0.0.1", "-p", port, "--wal_level=logical", "--fsync=off")...)
	t.Cleanup(func() {
		_ = server.Signal(syscall.SIGQUIT) // unlike a kill, this frees its shared memory
		<-server.Done()
	})
	psql := func(statements string) error {
		return run(command("psql", "-X", "-h", "127.0.0.1", "-p", port, "-c", statements)...)
	}
	waitFor(t, "PostgreSQL", time.Minute, func() error { return psql("select 1") })
	return port, func(statements string) { must(psql(statements)) }
}
