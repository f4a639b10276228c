package mirror_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// Each mirror's keys are as a controller leaves them if it crashes at one step.
func TestAnotherControllerFinishesPromotions(t *testing.T) {
	t.Parallel()
	src, dst := startSite(t, 1, nil), startSite(t, 1, nil)
	const asked, decided = `"promote":{},`, `"promote":{"decided":true},`
	steps := map[string]struct{ promote, first, second string }{
		"asked":     {asked, "mirrored", "mirrored"},
		"marking":   {asked, "promoting", "mirrored"},
		"waiting":   {asked, "promoting", "promoting"},
		"forced":    {`"promote":{"force":true},`, "mirrored", "mirrored"},
		"decided":   {decided, "promoting", "promoting"},
		"opening":   {decided, "promoted", "promoting"},
		"finishing": {decided, "promoted", "promoted"},
		"cancelled": {"", "mirrored", "promoting"},
	}
	for name := range steps {
		src.create(name+"1", name+"2")
		dst.mirror(name, src)
	}
	for name := range steps {
		dst.status(name, synced(2, 2))
	}
	dst.Stop(1)
	replace := func(key, old, next string) { dst.put(key, strings.Replace(dst.get(key), old, next, 1)) }
	for name, step := range steps {
		replace("mirrors/"+name, "{", "{"+step.promote)
		replace("topics/"+name+"1", "mirrored", step.first)
		replace("topics/"+name+"2", "mirrored", step.second)
	}
	src.write("waiting1", 0, 1)
	dst.Restart(1)
	dst.key("topics/cancelled2", `"mirrored"`)
	delete(steps, "cancelled")
	for name := range steps {
		dst.status(name, promoted(2))
		dst.write(name+"2", 0, 1)
	}
	dst.write("waiting1", 0, 2)
}

func TestForcedPromotionInterruptsTheSource(t *testing.T) {
	t.Parallel()
	src := startSite(t, 1, nil)
	relay, err := testcluster.NewRelay(src.Brokers()[0])
	src.must(relay, err)
	t.Cleanup(relay.Close)
	dst := startSite(t, 1, func(c *node.Config) {
		c.DialMirror = func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", relay.Addr())
		}
	})
	src.create("a")
	dst.mirror("a", src)
	dst.status("a", synced(1, 1))
	dst.post("a/pause", "", `"paused"`) // only the controller still sends requests
	dst.status("a", `{"paused":1},"copied":1,"lag":0,`)
	relay.Turn(testcluster.Swallow, testcluster.Open, 0)
	testwait.True(t, "a request to hang", func() bool { return relay.Swallowed() > 0 })
	dst.post("a/promote", `{"force":true}`, `"promoting"`)
	// A request that had run into its timeout would have put source_error between these fields.
	dst.status("a", src.Member(1).Node.ClusterID()+`",`+promoted(1))
	dst.write("a", 0, 1)
}

// startBehindRelays returns a site with three nodes, and each node's relay to etcd.
func startBehindRelays(t *testing.T) (*site, map[int32]*testcluster.Relay) {
	toEtcd := map[int32]*testcluster.Relay{}
	t.Cleanup(func() {
		for _, relay := range toEtcd {
			relay.Close()
		}
	})
	dst := startSite(t, 3, func(c *node.Config) {
		relay, err := testcluster.NewRelay(strings.TrimPrefix(c.Etcd.Endpoints[0], "http://"))
		if err != nil {
			t.Fatal(err)
		}
		toEtcd[c.NodeID], c.Etcd.Endpoints = relay, []string{"http://" + relay.Addr()}
		testcluster.ShortLease(c)
	})
	return dst, toEtcd
}

func TestLeaderWithoutEtcdReportsThatItRefusesProducers(t *testing.T) {
	t.Parallel()
	src := startSite(t, 1, nil)
	dst, toEtcd := startBehindRelays(t)
	src.create("a")
	dst.mirror("a", src)
	var status report.Mirror
	read := func() {
		status = report.Mirror{}
		_ = json.Unmarshal([]byte(dst.request(http.MethodGet, "/mirrors/a?partitions=true", "")), &status) // callers wait for a valid one
	}
	testwait.True(t, "a leader", func() bool { read(); return status.Lag != nil && status.Refusing == 0 })
	leader := status.Topics[0].Partitions[0].Leader
	toEtcd[leader].Turn(testcluster.Held, testcluster.Held, 0)
	dst.asked = leader%3 + 1
	src.Stop(1) // the promotion waits
	dst.post("a/promote", `{}`, `"promoting"`)
	testwait.True(t, "the report", func() bool { read(); return status.Refusing == 1 })
	_, err := dst.produce("a", 0)
	dst.must(nil, contains(err, "POLICY_VIOLATION"))

	toEtcd[leader].Turn(testcluster.Open, testcluster.Open, 0)
	testwait.True(t, "the leader to know of the promotion", func() bool {
		read()
		return status.State == "promoting" && status.Topics[0].Partitions[0].Leader > 0 && status.Refusing == 0
	})
}

func TestPromotionSurvivesFaults(t *testing.T) {
	t.Parallel()
	src, ctx := startSite(t, 1, nil), t.Context()
	dst, toEtcd := startBehindRelays(t)
	src.create("a", "b")
	dst.mirror("a", src)
	dst.mirror("b", src)
	dst.status("a", synced(1, 1))
	dst.status("b", synced(1, 1))

	// The leader misses the promotion, and still reaches the source.
	var status report.Mirror
	testwait.True(t, "a leader", func() bool {
		dst.must(nil, json.Unmarshal([]byte(dst.request(http.MethodGet, "/mirrors/a?partitions=true", "")), &status))
		return status.Lag != nil
	})
	former := status.Topics[0].Partitions[0].Leader
	turn := func(valve testcluster.Valve, link func(a, b int32)) {
		toEtcd[former].Turn(valve, valve, 0)
		link(former, former%3+1)
		link(former, (former+1)%3+1)
	}
	turn(testcluster.Held, dst.Network.Cut)
	dst.asked = former%3 + 1
	dst.post("a/promote", `{"force":true}`, `"promoting"`)
	dst.status("a", promoted(1))
	src.write("a", 0, 1)
	turn(testcluster.Open, dst.Network.Heal)
	dst.asked = former
	dst.status("a", promoted(1), `"late":1`)
	dst.write("a", 0, 1)

	for _, relay := range toEtcd {
		relay.Turn(testcluster.Held, testcluster.Held, 0)
	}
	src.write("b", 0, 1)
	for dst.asked = range toEtcd {
		dst.status("b", synced(1, 2), "no-controller")
	}
	dst.must(dst.etcd.Delete(ctx, prefix, clientv3.WithPrefix()))
	for _, relay := range toEtcd {
		relay.Turn(testcluster.Open, testcluster.Open, 0)
	}
	var evidence []cluster.Evidence
	for dst.asked = range toEtcd {
		testwait.True(t, "the freeze", func() bool {
			return strings.Contains(dst.request(http.MethodGet, "/metrics", ""), "raftsman_metadata_frozen 1")
		})
		evidence = append(evidence, dst.evidence())
	}
	for _, path := range []string{"c", "c/validate"} {
		dst.post(path, fmt.Sprintf(`{"from":[%q]}`, src.Brokers()[0]), "frozen")
	}
	dst.restore(evidence...)
	src.create("b2")
	dst.status("b", synced(2, 3))
	for _, path := range []string{"c", "c/validate"} {
		dst.post(path, fmt.Sprintf(`{"from":[%q],"promoted":true}`, src.Brokers()[0]), "only the controller sets")
	}
	dst.key("mirrors/a", `"promoted":true`)
	dst.write("a", 0, 2)
}

func TestRestoreFromBeforeAPromotion(t *testing.T) { restoreFromBeforeAPromotion(t, false) }

func TestOnlyThePartitionKnowsOfAPromotion(t *testing.T) { restoreFromBeforeAPromotion(t, true) }

// With forgotten, the node's saved view and etcd's history are lost too.
func restoreFromBeforeAPromotion(t *testing.T, forgotten bool) {
	t.Parallel()
	var dir string
	src, dst := startSite(t, 1, nil), startSite(t, 1, func(c *node.Config) { dir = c.DataDir })
	src.create("a")
	dst.mirror("a", src)
	dst.status("a", synced(1, 1))
	old := dst.evidence()
	dst.post("a/promote", `{"force":true}`, `"promoting"`)
	dst.status("a", promoted(1))
	dst.Stop(1)
	deleted, err := dst.etcd.Delete(t.Context(), prefix, clientv3.WithPrefix())
	if dst.must(deleted, err); forgotten {
		dst.must(nil, os.Remove(filepath.Join(dir, "view.json")))
		dst.must(dst.etcd.Compact(t.Context(), deleted.Header.Revision))
	}
	dst.restore(old)
	src.write("a", 0, 1)
	dst.Restart(1)
	dst.key("topics/a", `"promoted"`)
	dst.write("a", 0, 1)
}

func (s *site) evidence() (e cluster.Evidence) {
	s.t.Helper()
	s.must(nil, json.Unmarshal([]byte(s.request(http.MethodGet, "/cluster/view", "")), &e))
	return e
}

func (s *site) restore(evidence ...cluster.Evidence) {
	s.t.Helper()
	keys, err := cluster.NewKeys("/raftsman", "test")
	s.must(keys, err)
	now, err := cluster.ReadSnapshot(s.t.Context(), s.etcd, keys)
	s.must(now, err)
	plan, err := cluster.PlanRestore(keys, now, evidence)
	s.must(plan, err)
	s.must(nil, cluster.Restore(s.t.Context(), s.etcd, keys, plan, func(int) {}))
}
