//go:build compat

package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const nodes = 3

// observation is what one run of the scenario showed.
type observation struct {
	routes, json, metrics, etcd Facts
	// err joins the steps that failed. The scenario continues after them, so that one
	// lost command does not hide all other facts.
	err error
}

// scenario is one cluster with a gateway. Its steps use only what the first release
// has, so they work with every later version.
type scenario struct {
	observation
	version *version
	dir     string
	// Ports. The nodes use kafka and http and the ports after them, and the node of
	// loseNode the three from extra on.
	kafka, http, etcdPort, gatewayKafka, gatewayHTTP, extra int
}

// steps are command lines. KAFKA, HTTP and GATEWAY stand for address flags, and DIR
// for a temporary directory. The output of those that end in "json" is recorded.
var steps = []string{
	"version -o json",
	"healthcheck HTTP -o json",
	"cluster rebalance pause HTTP -o json",
	"cluster rebalance status HTTP -o json",
	"topic create orders --partitions 3 --replication-factor 3 KAFKA -o json",
	"topic alter orders --config retention.ms=86400000 KAFKA -o json",
	"produce orders --key-separator : KAFKA -o json",
	"produce orders --key-separator : GATEWAY",
	"consume orders GATEWAY --format json",
	"consume orders --group billing -n 1 KAFKA",
	"group reset billing --to start --topic orders --execute KAFKA -o json",
	"group describe billing KAFKA -o json",
	"group list KAFKA -o json",
	"topic describe orders KAFKA -o json",
	"topic list KAFKA -o json",
	"topic create scratch --partitions 1 KAFKA",
	"topic delete scratch KAFKA -o json",
	"backup create DIR/backup orders KAFKA -o json",
	"backup list DIR/backup -o json",
	"backup verify DIR/backup -o json",
	"backup restore DIR/backup orders --rename orders=restored --no-groups KAFKA HTTP -o json",
	"cluster verify orders HTTP -o json",
	"node drain 3 HTTP -o json",
	"node list HTTP -o json",
	"node undrain 3 HTTP -o json",
	"node describe 1 HTTP -o json",
	"ops list HTTP -o json",
	"partition list HTTP -o json",
	"cluster status HTTP -o json",
	"cluster level HTTP -o json",
}

// topics are those that the steps create.
var topics = []string{"orders", "scratch", "restored", "wide", "__consumer_offsets"}

// runScenario starts v, runs the steps, requests the routes, and reads the metrics and
// the history of etcd.
func runScenario(ctx context.Context, v *version, routes []Route) observation {
	s := &scenario{observation: observation{routes: Facts{}, json: Facts{}, metrics: Facts{}, etcd: Facts{}}, version: v}
	s.check(s.run(ctx, routes))
	return s.observation
}

func (s *scenario) check(err error) { s.err = errors.Join(s.err, err) }

func (s *scenario) run(ctx context.Context, routes []Route) (err error) {
	if s.kafka, err = consecutivePorts(2*nodes + 6); err != nil {
		return err
	}
	s.http, s.etcdPort = s.kafka+nodes, s.kafka+2*nodes
	s.gatewayKafka, s.gatewayHTTP, s.extra = s.etcdPort+1, s.etcdPort+2, s.etcdPort+3
	if s.dir, err = os.MkdirTemp("", "raftsman-compat-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()

	log := filepath.Join(s.dir, "dev.log")
	ctx, stopCluster := s.version.start(ctx, log, "dev", "--host", "127.0.0.1", "--nodes", strconv.Itoa(nodes),
		"--data-dir", filepath.Join(s.dir, "data"), "--kafka-port", strconv.Itoa(s.kafka),
		"--http-port", strconv.Itoa(s.http), "--etcd-port", strconv.Itoa(s.etcdPort))
	defer stopCluster()
	if err := awaitReady(ctx, log); err != nil {
		return err
	}
	ctx, stopGateway := s.version.start(ctx, filepath.Join(s.dir, "gateway.log"), "gateway", "--pprof",
		"--etcd-endpoints", "http://"+loopback(s.etcdPort), "--addr", loopback(s.gatewayKafka), "--http-addr", loopback(s.gatewayHTTP))
	defer stopGateway()
	if err := errors.Join(awaitOK(ctx, s.gatewayHTTP, "/readyz"), awaitOK(ctx, s.gatewayHTTP, "/nodes")); err != nil {
		return err
	}

	for _, step := range steps {
		s.check(s.step(ctx, step))
	}
	s.check(s.configureBrokers(ctx))
	s.check(s.createOperation(ctx))
	s.check(provokeErrors(ctx, s.kafka))
	s.check(provokeErrors(ctx, s.gatewayKafka))
	s.check(awaitOK(ctx, s.http, "/readyz"))
	s.probe(ctx, routes)
	s.scrape(ctx)
	s.check(s.loseNode(ctx))
	return s.readEtcd(ctx)
}

// awaitReady waits for the line that `raftsman dev` prints when its nodes are ready and
// reach each other.
func awaitReady(ctx context.Context, log string) error {
	return await(ctx, "raftsman dev", func() error {
		out, err := os.ReadFile(log)
		if err == nil && !strings.Contains("\n"+string(out), "\nready in ") {
			err = fmt.Errorf("no ready line in its output: %s", out)
		}
		return err
	})
}

func (s *scenario) step(ctx context.Context, line string) error {
	args := strings.Fields(strings.NewReplacer(
		"KAFKA", "--brokers="+loopback(s.kafka), "GATEWAY", "--brokers="+loopback(s.gatewayKafka),
		"HTTP", "--http="+loopback(s.http),
	).Replace(line))
	for i, arg := range args {
		if rest, ok := strings.CutPrefix(arg, "DIR/"); ok {
			args[i] = filepath.Join(s.dir, rest)
		}
	}
	out, err := s.version.run(ctx, nil, "a:1\nb:2\nc:3\nd:4\ne:5\nf:6\n", args...)
	if err != nil || !strings.HasSuffix(line, "json") {
		return err
	}
	return JSONFields(s.json, "raftsman "+line, out, topics...)
}

// configureBrokers sets a dynamic configuration for all nodes and for one. No command does.
func (s *scenario) configureBrokers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(loopback(s.kafka)))
	if err != nil {
		return err
	}
	defer client.Close()
	change := []kadm.AlterConfig{{Name: "num.io.threads", Value: kadm.StringPtr("4")}}
	for _, brokers := range [][]int32{nil, {1}} {
		responses, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, change, brokers...)
		for _, r := range responses {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return fmt.Errorf("alter the configuration of brokers %v: %w", brokers, err)
		}
	}
	return nil
}

// provokeErrors makes a Kafka listener export its error counters: it fetches from an
// unknown topic, and announces a request that is too large.
func provokeErrors(ctx context.Context, port int) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(loopback(port)))
	if err != nil {
		return err
	}
	defer client.Close()
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{
		Topic: "missing", TopicID: [16]byte{1}, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()},
	}}
	if _, err := client.SeedBrokers()[0].Request(ctx, fetch); err != nil {
		return fmt.Errorf("fetch from an unknown topic: %w", err)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", loopback(port))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Write([]byte{0x7f, 0xff, 0xff, 0xff}); err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, conn) // returns when the server closes or resets the connection
	return ctx.Err()
}

// createOperation leaves a finished operation with a known ID for the routes to show.
func (s *scenario) createOperation(ctx context.Context) error {
	r, err := request(ctx, "POST", s.http, "/ops", fmt.Sprintf(`{"id":%q,"kind":"transfer","topic":"orders","partition":1,"node":2}`, operationID))
	if err != nil {
		return err
	}
	return errors.Join(JSONFields(s.json, "node: POST /ops", r.body), s.step(ctx, "ops wait "+operationID+" HTTP -o json"))
}

// loseNode adds a node, gives it replicas and kills it. A healthy cluster reports lagging
// replicas only by chance, so without this step the versions could differ in that field.
func (s *scenario) loseNode(ctx context.Context) error {
	running, kill := s.version.start(ctx, filepath.Join(s.dir, "extra.log"), "serve", "--node-id", strconv.Itoa(nodes+1),
		"--data-dir", filepath.Join(s.dir, "extra"), "--etcd-endpoints", "http://"+loopback(s.etcdPort),
		"--kafka-addr", loopback(s.extra), "--http-addr", loopback(s.extra+1), "--peer-addr", loopback(s.extra+2))
	defer kill()
	if err := awaitOK(running, s.extra+1, "/readyz"); err != nil {
		return err
	}
	for _, step := range []string{"topic create wide --partitions 2 --replication-factor 4 KAFKA", "produce wide KAFKA"} {
		if err := s.step(running, step); err != nil {
			return err
		}
	}
	kill()
	return await(ctx, "a status with lagging replicas", func() error {
		r, err := request(ctx, "GET", s.http, "/cluster/view", "")
		if err != nil {
			return err
		}
		facts := Facts{}
		if err := JSONFields(facts, "node: GET /cluster/view", r.body, topics...); err != nil {
			return err
		}
		maps.DeleteFunc(facts, func(fact string, _ bool) bool { return !strings.Contains(fact, ".value.lagging") })
		if len(facts) == 0 {
			return errors.New("no status has the field")
		}
		maps.Copy(s.json, facts)
		return nil
	})
}
