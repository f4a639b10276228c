//go:build system

package system

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestEtcdctlManual runs each command of the manual's page, and waits for its effect.
func TestEtcdctlManual(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 4, 10*time.Second)
	shows := func(command string, texts ...string) {
		t.Helper()
		var out string
		defer func() {
			if t.Failed() {
				t.Log(out)
			}
		}()
		waitFor(t, fmt.Sprintf("%s to show %q", command, texts), time.Minute, func() bool {
			out, _ = c.operator(strings.Fields(command)...)
			for _, text := range texts {
				if text, absent := strings.CutPrefix(text, "!"); strings.Contains(out, text) == absent {
					return false
				}
			}
			return true
		})
	}
	effects := map[string][]string{
		`"partitions":3`:   {"topic describe orders -o json", `"partitions": 3`, `"leaderless": 0`, `"under_replicated": 0`},
		`"7d"`:             {"topic describe orders", "604800000", "2097152"},
		`"partitions":6`:   {"topic describe orders -o json", `"partitions": 6`, `"leaderless": 0`, `"under_replicated": 0`, "604800000", "!2097152"},
		"config/rebalance": {"cluster rebalance status", "paused"},
		`"delete":true`:    {"topic describe orders", "does not exist"},
	}
	prelude := manualCommands(t, "etcdctl.md", "Administration with etcdctl")
	for _, heading := range []string{"Topics", "Operations", "Settings, ACLs and quotas", "Deleting a topic"} {
		for _, command := range manualCommands(t, "etcdctl.md", heading) {
			if strings.Contains(command, "lead-0") {
				if out, code := c.operator("partition", "move", "orders/0", "--to", "1,2,3"); code != 0 {
					t.Fatal(out)
				}
			}
			sh := exec.CommandContext(t.Context(), "sh", "-ec", strings.Join(append(prelude, command), "\n"))
			sh.Env = child.Environ("ETCDCTL_ENDPOINTS="+c.EtcdURL[0], "PATH="+filepath.Dir(harness.Binary(t, "etcdctl"))+":"+os.Getenv("PATH"))
			if out, err := sh.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", command, err, out)
			}
			if _, op, ok := strings.Cut(command, "put $R/ops/"); ok {
				shows("ops wait "+strings.Fields(op)[0], "is done")
			}
			for part, effect := range effects {
				if strings.Contains(command, part) {
					shows(effect[0], effect[1:]...)
					delete(effects, part)
				}
			}
		}
	}
	if len(effects) > 0 {
		t.Errorf("the manual has no commands with %v", effects)
	}
	shows("cluster health -o json", `"state": "healthy"`)

	const topic = "/raftsman/default/topics/typed"
	for value, says := range map[string]string{
		`{"partitions":2,"replication_factor":3,}`:                             "column 40: it is not valid JSON",
		`{"partitions":2.5,"replication_factor":3}`:                            "must be a whole number",
		`{"partitions":2,"replication_factor":3,"config":{"retention.mss":1}}`: "did you mean retention.ms",
	} {
		c.etcdctl("put", topic, value)
		shows("cluster health", says)
	}
	c.etcdctl("put", topic, "\ufeff{\"partitions\":2,\"replication_factor\":3}\r\n")
	shows("topic describe typed -o json", `"partitions": 2`, `"leaderless": 0`)
	c.etcdctl("put", topic, `{"partitions":1}`)
	shows("cluster health", "can't shrink")
	c.etcdctl("put", topic, `{}`)
	c.etcdctl("put", "/raftsman/default/ops/typo", `{"kind":"transfer","topic":"typed","partiton":1,"node":3}`)
	shows("ops describe typo", "refused", `did you mean "partition"`)

	c.Node(4).MustKill()
	waitFor(t, "node 4 to lose its registration", time.Minute, func() bool {
		return c.etcdctl("get", "--keys-only", "/raftsman/default/nodes/4") == ""
	})
	shows("cluster status", "away")
	for _, etcd := range c.Etcds {
		etcd.MustKill()
	}
	shows("cluster status", "unreachable")
}

func TestProbesWithoutEtcd(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.launch(1, "--etcd-endpoints", "http://"+s.etcdClient[0])
	s.until("an answer to /readyz", func() error {
		status, body, err := getAs(t, profile.Profile{}, "http://"+s.HTTP[0]+"/readyz")
		if err == nil && (status != http.StatusServiceUnavailable || !strings.Contains(body, "waiting for etcd")) {
			t.Fatalf("%d %s", status, body)
		}
		return err
	})
	if status, _, err := getAs(t, profile.Profile{}, "http://"+s.HTTP[0]+"/healthz"); status != http.StatusOK {
		t.Errorf("/healthz: %d, %v", status, err)
	}
}
