//go:build system

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// upgradeTimeout bounds each wait. Only a failing test waits that long.
const upgradeTimeout = 2 * time.Minute

// walDirNode has its WAL outside the data directory, if the release supports that.
const walDirNode = 2

// upgrade is a cluster of three nodes that change their version.
type upgrade struct {
	*cluster
	upgradeTraffic
	released, current, next string   // programs
	commands                string   // the program that administers the cluster: the release, while its nodes may run
	store                   string   // --raft-store
	tierDir, walDir         string   // --tiered-storage, and --wal-dir of walDirNode
	source                  *upgrade // what the mirrors copy
	releasedLevel           int
	down                    int  // the node that the test keeps stopped, or 0
	mayFetch                bool // a snapshot transfer does not count as a repair
	began                   time.Time
	want                    storedState
	// logStart is the position in each node's log from which a repair fails the test.
	// It is nil while the release writes its snapshots.
	logStart []int
}

// startUpgrade starts a cluster of the released binary. Each node is its own rack, so
// that a fetch can address any replica. The small WAL limit forces snapshots.
func startUpgrade(t *testing.T, r releasedBinary, store string) *upgrade {
	t.Helper()
	u := &upgrade{released: r.program, commands: r.program, releasedLevel: r.level, current: harness.Binary(t, "raftsman"), store: store, began: time.Now()}
	u.tierDir, u.walDir = t.TempDir(), t.TempDir()
	u.cluster = clusterSpec{nodes: 3, ttl: 10 * time.Second, program: r.program, flags: func(id int) []string {
		flags := []string{
			"--raft-store", store, "--rebuild-damaged=false", "--auto-create-topics=false",
			"--rack", upgradeRack(id), "--replica-selector", "rack-aware",
			"--wal-file-size", fmt.Sprint(mebi), "--wal-size-limit", fmt.Sprint(8 * mebi),
			"--offsets-topic-partitions", "1", "--group-initial-rebalance-delay", "0",
		}
		if u.sharded() {
			flags = append(flags, "--shards-per-node", "1")
		}
		if u.hasLevel6() {
			flags = append(flags, "--tiered-storage", u.tierDir)
			if store == "wal" && id == walDirNode {
				flags = append(flags, "--wal-dir", u.walDir)
			}
		}
		return flags
	}}.start(t)
	if u.sharded() {
		u.retryCLI(u.released, "cluster", "rebalance", "pause") // only the test splits shards
	}
	return u
}

func upgradeRack(id int) string { return fmt.Sprintf("rack-%d", id) }

// liveNodes lists the nodes other than u.down.
func (u *upgrade) liveNodes() []int {
	return slices.DeleteFunc([]int{1, 2, 3}[:len(u.Nodes)], func(id int) bool { return id == u.down })
}

// step logs progress with the time since the start.
func (u *upgrade) step(format string, args ...any) {
	u.t.Helper()
	u.t.Logf("%5.1fs %s", time.Since(u.began).Seconds(), fmt.Sprintf(format, args...))
}

// eventually retries until try succeeds. It fails at once if a node exits or reports a
// repair, so all nodes but u.down must have been started.
func (u *upgrade) eventually(what string, try func() error) {
	u.t.Helper()
	testwait.Wait{Limit: upgradeTimeout, Costly: true}.For(u.t, what, func() error {
		err := try()
		if err == nil {
			return nil
		}
		for _, id := range u.liveNodes() {
			if p := u.Node(id); p.Exited() {
				u.t.Fatalf("%s: %s (%s) ended with %v: %s", what, p.Name, u.version(p), p.State(), lastLine(p.Output()))
			}
		}
		u.checkLogsForRepairs()
		return err
	})
}

func (u *upgrade) version(p *harness.Process) string {
	return map[string]string{u.released: "the release", u.current: "bin/raftsman", u.next: "bin/raftsman-next"}[p.Args[0]]
}

// cli runs a command of a program against the cluster. It returns standard output,
// followed by standard error if the command fails.
func (u *upgrade) cli(program string, args ...string) (string, error) {
	ctx, cancel := contextOf(u.t, upgradeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = child.Environ("RAFTSMAN_BROKERS="+strings.Join(u.Kafka, ","), "RAFTSMAN_HTTP="+strings.Join(u.HTTP, ","))
	out, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		out = append(out, exit.Stderr...)
	}
	return string(out), err
}

// retryCLI repeats an idempotent command until it succeeds.
func (u *upgrade) retryCLI(program string, args ...string) {
	u.t.Helper()
	u.eventually("raftsman "+strings.Join(args, " "), func() error {
		if out, err := u.cli(program, args...); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
}

// upgradeClientOpts make a client find a new leader quickly.
var upgradeClientOpts = []kgo.Opt{
	kgo.MetadataMinAge(50 * time.Millisecond),
	kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
}

// client returns a client that the caller must close.
func (u *upgrade) client(opts ...kgo.Opt) *kgo.Client {
	u.t.Helper()
	client, err := kgo.NewClient(append(append(opts, kgo.SeedBrokers(u.Kafka...)), upgradeClientOpts...)...)
	if err != nil {
		u.t.Fatal(err)
	}
	return client
}

// admin repeats idempotent admin requests until they succeed.
func (u *upgrade) admin(what string, try func(context.Context, *kadm.Client) error) {
	u.t.Helper()
	client := u.client()
	defer client.Close()
	u.eventually(what, func() error {
		ctx, cancel := contextOf(u.t, 20*time.Second)
		defer cancel()
		return try(ctx, kadm.NewClient(client))
	})
}

// restart stops a node if it runs, starts it with a program, and waits until the
// cluster has recovered.
func (u *upgrade) restart(id int, program string) {
	u.t.Helper()
	p := u.Node(id)
	u.stop(id)
	p.Args[0] = program
	p.MustStart()
	u.awaitInSync()
	if u.loads != nil {
		u.awaitTraffic()
	}
	u.step("node %d runs %s", id, u.version(p))
}

func (u *upgrade) stop(id int) {
	u.t.Helper()
	p := u.Node(id)
	if p.Exited() {
		return
	}
	u.checkNoRepairs(id)
	p.MustSignal(syscall.SIGTERM)
	waitFor(u.t, p.Name+" to stop", upgradeTimeout, p.Exited)
}

func (u *upgrade) stopAll(sig syscall.Signal) {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		u.checkNoRepairs(id)
	}
	for _, p := range u.Nodes {
		p.MustSignal(sig)
	}
	for _, p := range u.Nodes {
		waitFor(u.t, p.Name+" to stop", upgradeTimeout, p.Exited)
	}
}

func (u *upgrade) startAll() {
	u.t.Helper()
	for _, p := range u.Nodes {
		p.MustStart()
	}
	u.awaitInSync()
	u.step("all nodes started with %s", u.version(u.Node(1)))
}

// awaitInSync waits until every node is ready and knows a leader and three in-sync
// replicas for every partition.
func (u *upgrade) awaitInSync() {
	u.t.Helper()
	u.eventually("all replicas in sync", func() error {
		for id := 1; id <= 3; id++ {
			var all []health.Partition
			if !u.isReady(id) || json.Unmarshal([]byte(u.page(id, "/partitions")), &all) != nil {
				return fmt.Errorf("node %d is not ready", id)
			}
			if len(all) < len(u.want.logs) {
				return fmt.Errorf("node %d knows %d partitions, want at least %d", id, len(all), len(u.want.logs))
			}
			for _, p := range all {
				if p.Leader < 1 || len(p.InSync) < 3 {
					return fmt.Errorf("node %d reports %+v", id, p)
				}
			}
		}
		return nil
	})
}
