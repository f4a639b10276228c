package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

const workerSettings = `
bootstrap.servers=%s
listeners=http://%s
group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
exactly.once.source.support=enabled
consumer.isolation.level=read_committed
plugin.discovery=service_load
offset.flush.interval.ms=1000
session.timeout.ms=6000
heartbeat.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
`

// TestConnect has two workers of Kafka Connect copy a growing file to a topic exactly once, while
// the source's worker and a node are killed. A sink then copies the topic to another file.
func TestConnect(t *testing.T) {
	onlyWithAll(t)
	const lines = 20_000
	c := startCluster(t)
	if err := c.create(t.Context(), "lines", 1); err != nil {
		t.Fatal(err)
	}
	workers := map[string]*harness.Process{}
	var rest string
	for i, port := range harness.Ports(t, 2) {
		rest = fmt.Sprint("127.0.0.1:", port)
		settings := c.writeFile(fmt.Sprintf("worker-%d.properties", i), fmt.Sprintf(workerSettings, strings.Join(c.Kafka, ","), rest))
		workers[rest] = c.Spawn(fmt.Sprint("worker-", i), java(need(t, connectJars)+"/*", "org.apache.kafka.connect.cli.ConnectDistributed", settings)...)
	}
	for address := range workers {
		waitFor(t, "worker "+address, 3*time.Minute, func() error { return callWorker(address, "GET", "/health", nil, nil) })
	}

	source := c.writeFile("source.txt", "")
	written := 0
	grow := func() {
		f, err := os.OpenFile(source, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for range lines {
			if _, err := fmt.Fprintln(f, written); err != nil {
				t.Fatal(err)
			}
			written++
		}
	}
	copied := follow(t, c.Kafka, "lines", consecutive())
	owner := runConnector(t, rest, "source", map[string]string{
		"connector.class": "FileStreamSource", "file": source, "topic": "lines", "exactly.once.support": "required", "batch.size": "100",
	})
	grow()
	copied.await(1, workers[owner])
	workers[owner].Kill()
	t.Logf("killed the source's worker at %d of %d lines", copied.seen(), written)
	delete(workers, owner)
	for rest = range workers {
		grow()
		copied.await(written-lines+1, workers[rest])
		c.Nodes[0].Kill()
		t.Logf("killed node 1 at %d of %d lines", copied.seen(), written)
		grow()
		copied.await(written, workers[rest])
	}
	if n := len(readStable(t, c.Kafka, "lines")); n != written {
		t.Fatalf("the topic has %d lines, want %d", n, written)
	}

	sink := filepath.Join(c.Dir, "sink.txt")
	runConnector(t, rest, "sink", map[string]string{"connector.class": "FileStreamSink", "file": sink, "topics": "lines"})
	want, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the sink's copy", 3*time.Minute, func() error {
		got, err := os.ReadFile(sink)
		if err == nil && !bytes.Equal(got, want) {
			err = fmt.Errorf("its %d bytes are not the source's %d", len(got), len(want))
		}
		return err
	})
}

// runConnector creates a connector, and returns the address of the worker that runs its task.
func runConnector(t *testing.T, rest, name string, config map[string]string) string {
	t.Helper()
	var status struct {
		Tasks []struct {
			State, Trace string
			Worker       string `json:"worker_id"`
		}
	}
	waitFor(t, "the connector "+name, time.Minute, func() error { return callWorker(rest, "PUT", "/connectors/"+name+"/config", config, nil) })
	waitFor(t, "the task of "+name, 3*time.Minute, func() error {
		err := callWorker(rest, "GET", "/connectors/"+name+"/status", nil, &status)
		if err == nil && (len(status.Tasks) != 1 || status.Tasks[0].State != "RUNNING") {
			err = fmt.Errorf("tasks: %+v", status.Tasks)
		}
		return err
	})
	return status.Tasks[0].Worker
}

// callWorker calls a worker's REST API with JSON. in and out may be nil.
func callWorker(address, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, "http://"+address+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: 30 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	case out != nil:
		return json.Unmarshal(text, out)
	}
	return nil
}
