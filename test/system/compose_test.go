//go:build system

package system

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// composeCluster is the cluster of docker-compose.yml with a name, images and ports of its own.
type composeCluster struct {
	t                   *testing.T
	root, project       string
	kafka, http, scrape string   // the published addresses of the gateway and of Prometheus
	env                 []string // of all commands; a later entry overrides an earlier one
}

// newCompose builds the images, and removes the project when the test ends.
func newCompose(t *testing.T, project string) *composeCluster {
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	addrs := harness.Addrs(t, 3)
	c := &composeCluster{t: t, root: root, project: project, kafka: addrs[0], http: addrs[1], scrape: addrs[2]}
	port := func(addr string) string { return strings.TrimPrefix(addr, "127.0.0.1:") }
	c.env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+project,
		"RAFTSMAN_IMAGE="+project+":dev", "ETCD_IMAGE="+project+"-etcd:dev", "PROMETHEUS_IMAGE=raftsman-test-prometheus:dev",
		"KAFKA_PORT="+port(c.kafka), "HTTP_PORT="+port(c.http), "PROMETHEUS_PORT="+port(c.scrape))
	c.build(project+":dev", "deploy/Dockerfile.binary", harness.Binary(t, "raftsman"))
	c.build(project+"-etcd:dev", "deploy/etcd/Dockerfile", harness.Binary(t, "etcd"))
	c.remove() // of a run that was killed
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.try(time.Minute, "docker-compose", "logs", "--no-color", "--tail=60"))
			t.Log(c.try(time.Minute, "docker-compose", "ps"))
		}
		c.remove()
	})
	return c
}

func (c *composeCluster) build(image, dockerfile, program string) {
	c.t.Helper()
	c.run(3*time.Minute, "docker", "build", "-q", "-t", image, "-f", dockerfile, filepath.Dir(program))
}

// composeContainer is what `docker inspect` says about a container.
type composeContainer struct {
	ID, Name, IP, Health string
	Running              bool
}

// TestCompose starts three etcd members and three workers from docker-compose.yml,
// writes through the workers' addresses, scales to five workers, and kills the
// partition's leader under a producer: all that was acknowledged is there, in
// order. The killed worker comes back with its node id at another address.
func TestCompose(t *testing.T) {
	t.Parallel()
	c := newCompose(t, "raftsman-test-faults")
	c.compose("up", "-d")
	c.waitHealthy(7)
	if printed := strings.TrimSpace(string(c.run(time.Minute, "./deploy/brokers.sh"))); printed != c.brokers() {
		t.Errorf("`make up` prints the brokers %s, want %s", printed, c.brokers())
	}

	lines := composeLines(150_000)
	first := lines[:composeOffset(lines, 100_000)]
	input := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(input, first, 0o600); err != nil {
		t.Fatal(err)
	}
	c.run(time.Minute, "kcat", "-b", c.brokers(), "-P", "-t", "lines", "-X", "acks=all", "-l", input)
	c.check(first)
	c.run(time.Minute, "kcat", "-b", c.kafka, "-P", "-t", "through-the-gateway", "-X", "acks=all", "-l", input)
	if got := c.run(time.Minute, "kcat", "-b", c.kafka, "-C", "-t", "through-the-gateway", "-e", "-q"); !bytes.Equal(got, first) {
		t.Errorf("%d bytes came back through the gateway of %d", len(got), len(first))
	}

	if got := string(c.run(time.Minute, harness.Binary(t, "raftsman"), "healthcheck", "--http", c.http)); got != "ready\n" {
		t.Errorf("the gateway's HTTP says %q", got)
	}
	schemaFile := filepath.Join(t.TempDir(), "line.avsc")
	if err := os.WriteFile(schemaFile, []byte(`"string"`), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run(time.Minute, harness.Binary(t, "raftsman"), "schema", "register", "lines-value", schemaFile, "--http", c.http)
	c.prometheus(3)

	// Two more workers.
	before := c.nodes()
	c.compose("up", "-d", "--scale", "worker=5")
	c.waitHealthy(9)
	after := c.nodes()
	if len(before) != 3 || len(after) != 5 {
		t.Fatalf("etcd holds nodes %v, and with five workers %v", before, after)
	}
	for id, peer := range before {
		if after[id] != peer {
			t.Errorf("node %d was at %s and is at %q with five workers", id, peer, after[id])
		}
	}

	// The leader dies in the middle of the next lines.
	leader := c.leader("lines")
	victim := c.workerAt(after[leader])
	p := c.producer("lines")
	rest := lines[len(first):]
	third := composeOffset(rest, 17_000)
	p.write(rest[:third])
	c.waitCount("lines", 100_001)
	killed := make(chan error, 1)
	go func() {
		_, err := c.output(time.Minute, "docker", "kill", victim.ID)
		killed <- err
	}()
	at := third
	for dead := false; !dead; { // 50 lines every 2 ms, until the leader is dead
		select {
		case err := <-killed:
			if err != nil {
				t.Fatal(err)
			}
			dead = true
		case <-time.After(2 * time.Millisecond):
			if n := composeOffset(rest[at:], 50); at+n < 2*third {
				p.write(rest[at : at+n])
				at += n
			}
		}
	}
	p.write(rest[at:])
	p.close()
	t.Logf("killed %s, node %d, the leader, while lines 117,000 to %d were sent", victim.Name, leader, 100_000+bytes.Count(rest[:at], []byte("\n")))
	waitFor(t, "another leader", 30*time.Second, func() bool { l := c.leader("lines"); return l > 0 && l != leader })
	c.check(lines)

	// It returns with its node id, at another address: its old one is taken.
	squatter := strings.TrimSpace(string(c.run(time.Minute, "docker", "run", "-d", "--rm", "--network", c.project+"_default",
		"--label", "com.docker.compose.project="+c.project, c.project+"-etcd:dev")))
	t.Cleanup(func() { c.try(time.Minute, "docker", "rm", "-f", "-v", squatter) })
	c.run(time.Minute, "docker", "start", victim.ID)
	c.waitHealthy(9)
	back := c.inspect(victim.ID)[0]
	t.Logf("%s was at %s and is at %s", victim.Name, victim.IP, back.IP)
	if back.IP == victim.IP {
		t.Errorf("%s has its old address: this shows nothing about another one", victim.Name)
	}
	waitFor(t, "the new address in etcd", 30*time.Second, func() bool { return c.nodes()[leader] == back.IP+":7070" })
	if n := len(c.nodes()); n != 5 {
		t.Errorf("etcd holds %d nodes, want 5", n)
	}
	// Its replica catches up there: the partition stays when the leader of now
	// stops, and with two of three replicas it needs the one that came back.
	second := c.leader("lines")
	stopped := c.workerAt(c.nodes()[second]).ID
	c.run(time.Minute, "docker", "stop", stopped)
	more := []byte("one more line\n")
	p = c.producer("lines")
	p.write(more)
	p.close()
	c.check(append(slices.Clone(lines), more...))
	c.run(time.Minute, "docker", "rm", "-f", "-v", squatter)
	c.run(time.Minute, "docker", "start", stopped)
	c.waitHealthy(9)
	c.waitHealth()
	if os.Getenv("RAFTSMAN_REPEAT") != "" {
		c.faults()
	}
}

// try runs a program in the repository and returns all that it printed.
func (c *composeCluster) try(limit time.Duration, name string, args ...string) string {
	// Not the test's context: that one has ended when the test cleans up.
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = c.root, c.env, time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// run runs a program in the repository and returns its output.
func (c *composeCluster) run(limit time.Duration, name string, args ...string) []byte {
	c.t.Helper()
	out, err := c.output(limit, name, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c *composeCluster) output(limit time.Duration, name string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = c.root, c.env, time.Second
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %v: %w\n%s", name, args, err, errs.String())
	}
	return out, nil
}

func (c *composeCluster) compose(args ...string) {
	c.t.Helper()
	c.run(2*time.Minute, "docker-compose", append([]string{"-p", c.project}, args...)...)
}

// remove removes the cluster with its volumes, and anything else on its network.
func (c *composeCluster) remove() {
	c.t.Helper()
	for _, id := range strings.Fields(c.try(time.Minute, "docker", "ps", "-aq", "--filter", "label=com.docker.compose.project="+c.project)) {
		c.try(time.Minute, "docker", "rm", "-f", "-v", id)
	}
	c.try(time.Minute, "docker-compose", "-p", c.project, "down", "-v", "--remove-orphans", "-t", "1")
	for _, what := range [][]string{{"ps", "-aq"}, {"volume", "ls", "-q"}, {"network", "ls", "-q"}} {
		out := c.try(time.Minute, "docker", append(what, "--filter", "label=com.docker.compose.project="+c.project)...)
		if out != "" {
			c.t.Errorf("docker %v still shows %s", what, out)
		}
	}
}

// inspect describes containers; none given: all of the project.
func (c *composeCluster) inspect(ids ...string) []composeContainer {
	c.t.Helper()
	if len(ids) == 0 {
		ids = strings.Fields(string(c.docker("ps", "-aq", "--filter", "label=com.docker.compose.project="+c.project, "--filter", "label=com.docker.compose.service")))
	}
	if len(ids) == 0 {
		return nil
	}
	var raw []struct {
		ID, Name string `json:",omitempty"`
		State    struct {
			Running bool
			Health  struct{ Status string }
		}
		NetworkSettings struct {
			Networks map[string]struct{ IPAddress string }
		}
	}
	if err := json.Unmarshal(c.run(time.Minute, "docker", append([]string{"inspect"}, ids...)...), &raw); err != nil {
		c.t.Fatal(err)
	}
	var all []composeContainer
	for _, r := range raw {
		all = append(all, composeContainer{
			ID: r.ID, Name: strings.TrimPrefix(r.Name, "/"), IP: r.NetworkSettings.Networks[c.project+"_default"].IPAddress,
			Health: r.State.Health.Status, Running: r.State.Running,
		})
	}
	return all
}

// waitHealthy waits until all n containers run and are healthy.
func (c *composeCluster) waitHealthy(n int) {
	c.t.Helper()
	waitFor(c.t, fmt.Sprintf("%d healthy containers", n), time.Minute, func() bool {
		healthy := 0
		for _, k := range c.inspect() {
			if k.Running && k.Health == "healthy" {
				healthy++
			}
		}
		return healthy == n
	})
}

// brokers are the Kafka addresses of the running workers.
func (c *composeCluster) brokers() string {
	c.t.Helper()
	var addrs []string
	for _, w := range c.workers() {
		addrs = append(addrs, w.IP+":9092")
	}
	return strings.Join(addrs, ",")
}

// nodes are the registered nodes and their peer addresses.
func (c *composeCluster) nodes() map[int]string {
	c.t.Helper()
	etcd := c.docker("ps", "-q", "--filter", "label=com.docker.compose.project="+c.project, "--filter", "label=com.docker.compose.service=etcd-1")
	out := c.docker("exec", strings.TrimSpace(string(etcd)), "etcdctl", "get", "--prefix", "/raftsman/default/nodes/", "--print-value-only")
	nodes := make(map[int]string)
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var n struct {
			Node int    `json:"node"`
			Peer string `json:"peer"`
		}
		if err := d.Decode(&n); err != nil {
			c.t.Fatalf("%v in %s", err, out)
		}
		nodes[n.Node] = n.Peer
	}
	return nodes
}

// leader is the node that leads partition 0 of a topic, 0 for none.
func (c *composeCluster) leader(topic string) int {
	c.t.Helper()
	out, err := c.output(time.Minute, harness.Binary(c.t, "raftsman"), "topic", "describe", topic, "-o", "json", "--brokers", c.brokers())
	if err != nil {
		return 0
	}
	return leaderIn(string(out), 0)
}

// workerAt is the running worker with a peer address.
func (c *composeCluster) workerAt(peer string) composeContainer {
	c.t.Helper()
	all := c.inspect()
	for _, k := range all {
		if k.Running && strings.Contains(k.Name, "worker") && k.IP+":7070" == peer {
			return k
		}
	}
	c.t.Fatalf("no worker is at %q: %+v", peer, all)
	return composeContainer{}
}

// check reads a topic from its start to its end and compares it.
func (c *composeCluster) check(want []byte) {
	c.t.Helper()
	got := c.run(time.Minute, "kcat", "-b", c.brokers(), "-C", "-t", "lines", "-o", "beginning", "-e", "-q")
	if !bytes.Equal(got, want) {
		g, w := bytes.Split(got, []byte("\n")), bytes.Split(want, []byte("\n"))
		at := 0
		for at < len(g) && at < len(w) && bytes.Equal(g[at], w[at]) {
			at++
		}
		c.t.Fatalf("read %d lines of %d; they differ from line %d on", len(g)-1, len(w)-1, at+1)
	}
}

// waitCount waits until a topic's only partition has at least n records.
func (c *composeCluster) waitCount(topic string, n int64) {
	c.t.Helper()
	brokers := c.brokers()
	waitFor(c.t, fmt.Sprintf("%d records", n), 30*time.Second, func() bool {
		out, err := c.output(time.Minute, "kcat", "-b", brokers, "-Q", "-t", topic+":0:-1")
		if err != nil {
			return false
		}
		var end int64
		_, err = fmt.Sscanf(string(out), topic+" [0] offset %d", &end)
		return err == nil && end >= n
	})
}

// composeProducer is a kcat that sends what is written to it, line by line,
// idempotently and acknowledged by a majority.
type composeProducer struct {
	t    *testing.T
	in   io.WriteCloser
	errs bytes.Buffer
	done chan error
}

func (c *composeCluster) producer(topic string) *composeProducer {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 90*time.Second)
	c.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "kcat", "-b", c.brokers(), "-P", "-t", topic, "-X", "enable.idempotence=true", "-X", "linger.ms=1")
	p := &composeProducer{t: c.t, done: make(chan error, 1)}
	cmd.Stderr = &p.errs
	var err error
	if p.in, err = cmd.StdinPipe(); err != nil {
		c.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	go func() { p.done <- cmd.Wait() }()
	return p
}

func (p *composeProducer) write(b []byte) {
	p.t.Helper()
	if _, err := p.in.Write(b); err != nil {
		p.t.Fatal(err)
	}
}

// close waits until everything is acknowledged.
func (p *composeProducer) close() {
	p.t.Helper()
	if err := p.in.Close(); err != nil {
		p.t.Fatal(err)
	}
	if err := <-p.done; err != nil {
		p.t.Fatalf("kcat: %v\n%s", err, p.errs.String())
	}
	if strings.Contains(p.errs.String(), "Delivery failed") {
		p.t.Fatalf("kcat: %s", p.errs.String())
	}
}

// composeLines are n different lines.
func composeLines(n int) []byte {
	var b bytes.Buffer
	for i := range n {
		fmt.Fprintf(&b, "line %d of the compose test, %x\n", i, i*i)
	}
	return b.Bytes()
}

// composeOffset is where line n begins.
func composeOffset(b []byte, n int) int {
	at := 0
	for range n {
		at += bytes.IndexByte(b[at:], '\n') + 1
	}
	return at
}
