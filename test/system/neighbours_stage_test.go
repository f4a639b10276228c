//go:build system

package system

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A neighbourRoute is where both owners connect to.
type neighbourRoute struct{ kafka, http string }

// A neighbourStage is a cluster with a gateway, the tenant's topic and its schema.
type neighbourStage struct {
	*cluster
	direct, gateway neighbourRoute
	web             *http.Client // of the operator
}

func newNeighbourStage(t *testing.T, sc *neighbourScenario) *neighbourStage {
	program := scenarioProgram(t, sc)
	flags := slices.Concat([]string{"--group-initial-rebalance-delay", "0", "--offsets-topic-partitions", "1"}, sc.nodeFlags)
	spec := clusterSpec{nodes: cmp.Or(sc.nodes, 1), ttl: steadyLease, program: program, flags: func(int) []string { return flags }}
	c := spec.start(t)
	addrs := harness.Addrs(t, 2)
	s := &neighbourStage{
		cluster: c,
		direct:  neighbourRoute{kafka: c.Kafka[0], http: c.HTTP[0]},
		gateway: neighbourRoute{kafka: addrs[0], http: addrs[1]},
		web:     webClientFrom(net.IPv4(127, 0, 0, 2)),
	}
	t.Cleanup(s.web.CloseIdleConnections)
	gateway := []string{program, "gateway", "--addr", s.gateway.kafka, "--http-addr", s.gateway.http, "--etcd-endpoints", strings.Join(c.EtcdURL, ",")}
	c.Spawn("gateway", append(gateway, sc.gatewayFlags...)...)

	s.createTopic(tenantTopic, 1)
	testwait.For(t, "the tenant's schema", func() error {
		_, err := webCall(t.Context(), s.web, "http://"+s.direct.http+"/registry/subjects/"+tenantSubject+"/versions", `{"schema":"\"string\""}`)
		return err
	})
	testwait.For(t, "the gateway", func() error { return harness.Probe(s.gateway.http) })
	if sc.prepare != nil {
		sc.prepare(s)
	}
	return s
}

// scenarioProgram returns a script that runs the binary with the scenario's limits.
func scenarioProgram(t *testing.T, sc *neighbourScenario) string {
	text := "#!/bin/sh -e\n"
	if sc.openFiles > 0 {
		text += fmt.Sprintf("ulimit -n %d\n", sc.openFiles)
	}
	if sc.twoCores {
		text += "export GOMAXPROCS=2\n"
	}
	text += fmt.Sprintf("exec %q \"$@\"\n", harness.Binary(t, "raftsman"))
	script := filepath.Join(diskDir(t), "raftsman")
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	return script
}

// operator returns a connection to node 1 that is closed when ctx ends.
func (s *neighbourStage) operator(ctx context.Context) *kafkaWire {
	s.t.Helper()
	c, err := dialKafka(ctx, new(net.Dialer), s.direct.kafka, "operator")
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// createTopic creates a topic with one partition on the given nodes, and waits for its leader. It takes
// batches as large as the log's files allow.
func (s *neighbourStage) createTopic(name string, replicas ...int32) {
	s.t.Helper()
	c := s.operator(s.t.Context())
	defer c.Close()
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "max.message.bytes", Value: new("4000000")}},
	}
	resp, err := askKafka[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		s.t.Fatalf("create %s: %v", name, err)
	}
	testwait.For(s.t, "the leader of "+name, func() error { return c.metadata(name) })
}

// poolFigures are those of a resource, added up over node 1 and the gateway.
type poolFigures struct {
	size, used float64
	// shortages counts the waits, evictions and refusals.
	shortages float64
	err       error
}

func (s *neighbourStage) pool(resource string) (f poolFigures) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for _, route := range []neighbourRoute{s.direct, s.gateway} {
		scrape, err := webCall(ctx, s.web, "http://"+route.http+"/metrics", "")
		f.err = errors.Join(f.err, err)
		var own strings.Builder
		for line := range strings.Lines(scrape) {
			if strings.Contains(line, `resource="`+resource+`"`) {
				own.WriteString(line)
			}
		}
		f.size += sumSeries(own.String(), "raftsman_pool_size")
		f.used += sumSeries(own.String(), "raftsman_pool_used")
		for _, name := range []string{"waits", "evictions", "refusals"} {
			f.shortages += sumSeries(own.String(), "raftsman_pool_"+name+"_total")
		}
	}
	if f.err == nil && f.size == 0 {
		f.err = errors.New("it has no metrics")
	}
	return f
}

// poolIsFull returns nil if the resource has run short since the flood began, or nine tenths of it are used.
// Fetches shrink as their memory fills, so they never take quite all of it.
func (n *neighbour) poolIsFull() error {
	now := n.stage.pool(n.resource)
	if err := cmp.Or(n.before.err, now.err); err != nil {
		return err
	}
	if now.shortages > n.before.shortages || now.used >= 0.9*now.size {
		return nil
	}
	return fmt.Errorf("%.0f of %.0f are used, and nobody has waited, given way or been refused", now.used, now.size)
}
