package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// mirrorMaker is MirrorMaker 2 writing to raftsman. It runs only the workload mirror.
const mirrorMaker = "mirrormaker"

// A connectWorker is the URL of a standalone Kafka Connect worker. Unlike MirrorMaker's dedicated
// mode, it can start a new copy in the same JVM, and it never rebalances.
type connectWorker string

func startConnectWorker(ctx context.Context, cfg *config, target *deployment) (connectWorker, error) {
	ports, err := freePorts(1)
	if err != nil {
		return "", err
	}
	ps, url := target.ps, fmt.Sprint("http://127.0.0.1:", ports[0])
	const converter = "org.apache.kafka.connect.converters.ByteArrayConverter"
	file := filepath.Join(ps.dir, "connect.properties")
	if err := os.WriteFile(file, []byte(strings.Join([]string{
		"bootstrap.servers=" + strings.Join(target.client.addrs, ","), "listeners=" + url, "plugin.discovery=service_load",
		"key.converter=" + converter, "value.converter=" + converter, "header.converter=" + converter,
		"offset.storage.file.filename=" + filepath.Join(ps.dir, "connect.offsets"), "topic.tracking.enable=false",
		"producer.acks=all", "producer.enable.idempotence=true", "producer.max.in.flight.requests.per.connection=5",
		"producer.batch.size=262144", "producer.linger.ms=20", "producer.max.request.size=4194304",
		"producer.buffer.memory=134217728", "producer.send.buffer.bytes=-1",
	}, "\n")), 0o644); err != nil {
		return "", err
	}
	if err := ps.spawn(mirrorMaker, mirrorMaker, slices.Concat([]string{"java"}, jvmFlags, []string{"-Xms2G", "-Xmx2G",
		"-cp", filepath.Join(cfg.connectJars, "*"), "org.apache.kafka.connect.cli.ConnectStandalone", file})...); err != nil {
		return "", err
	}
	return connectWorker(url), ps.until(ctx, "Kafka Connect", 3*time.Minute, func(ctx context.Context) error { return answers(ctx, url+"/health") })
}

// copyTopic starts a connector, and returns once all its tasks run.
func (w connectWorker) copyTopic(ctx context.Context, e *env, source *kafkaClient) (stop func() error, err error) {
	if err := e.createWithDefaults(ctx); err != nil {
		return nil, err
	}
	path := fmt.Sprint("/connectors/copy-", time.Now().UnixNano()) // a new name has no stored offsets
	tasks := min(runtime.NumCPU(), e.partitions)
	settings := map[string]string{
		"connector.class":                      "org.apache.kafka.connect.mirror.MirrorSourceConnector",
		"replication.policy.class":             "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
		"tasks.max":                            fmt.Sprint(tasks),
		"topics":                               source.topic,
		"source.cluster.alias":                 "kafka",
		"source.cluster.bootstrap.servers":     strings.Join(source.addrs, ","),
		"target.cluster.bootstrap.servers":     strings.Join(e.client.addrs, ","),
		"source.consumer.max.poll.records":     "2000",
		"source.consumer.receive.buffer.bytes": "-1",
		"emit.offset-syncs.enabled":            "false",
		"refresh.topics.enabled":               "false",
		"sync.topic.acls.enabled":              "false",
		"sync.topic.configs.enabled":           "false",
	}
	config, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	if _, err := w.request(ctx, http.MethodPut, path+"/config", config); err != nil {
		return nil, err
	}
	stop = func() error {
		_, err := w.request(ctx, http.MethodDelete, path, nil)
		return err
	}
	return stop, e.ps.until(ctx, "MirrorMaker's tasks", time.Minute, func(ctx context.Context) error {
		status, err := w.request(ctx, http.MethodGet, path+"/status", nil)
		if err == nil && bytes.Count(status, []byte(`"RUNNING"`)) != 1+tasks { // the connector has a state too
			err = fmt.Errorf("the status is %s", status)
		}
		return err
	})
}

func (w connectWorker) request(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, string(w)+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, req.URL, resp.Status, text)
	}
	return text, err
}

func mirrorMakerVersion(_ context.Context, cfg *config) (string, error) {
	jars, err := filepath.Glob(filepath.Join(cfg.connectJars, "connect-mirror-[0-9]*.jar"))
	if err != nil || len(jars) == 0 {
		return "", fmt.Errorf("-connect-jars %q has no MirrorMaker: give the directory that test/clients/java/jars.sh connect prints", cfg.connectJars)
	}
	return strings.TrimSuffix(filepath.Base(jars[0]), ".jar"), nil
}
