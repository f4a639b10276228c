//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// tryLevels returns the report of `cluster level` if all three nodes are registered.
func (u *upgrade) tryLevels() (r featurelevel.Report, err error) {
	out, err := u.cli(u.current, "cluster", "level", "-o", "json")
	if err != nil {
		return r, fmt.Errorf("%w\n%s", err, out)
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		return r, err
	}
	if len(r.Nodes) != 3 || slices.ContainsFunc(r.Nodes, func(n featurelevel.Node) bool { return n.Away }) {
		return r, fmt.Errorf("not all nodes are registered: %+v", r)
	}
	return r, nil
}

// awaitLevel waits until the cluster is at level now and can be raised to possible.
func (u *upgrade) awaitLevel(now, possible int) {
	u.t.Helper()
	u.eventually(fmt.Sprintf("level %d, possible %d", now, possible), func() error {
		r, err := u.tryLevels()
		if err == nil && (r.Level != now || r.Possible != possible) {
			return fmt.Errorf("got %+v", r)
		}
		return err
	})
}

// checkRaiseRefused checks that the level cannot be raised while node 3 is older.
func (u *upgrade) checkRaiseRefused(program string) {
	u.t.Helper()
	u.eventually("a raise refused because of node 3", func() error {
		out, err := u.cli(program, "cluster", "level", "--raise")
		if err == nil {
			u.t.Fatalf("the raise was not refused although node 3 is older:\n%s", out)
		}
		if !strings.Contains(out, "node 3 runs") {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
}

// raise finishes the upgrade from the program older to newer. If that raises the
// level, older must refuse to start afterwards.
func (u *upgrade) raise(from, to int, older, newer string) {
	u.t.Helper()
	u.awaitLevel(from, to)
	u.retryCLI(newer, "cluster", "level", "--raise")
	u.awaitLevel(to, to)
	u.step("level raised from %d to %d", from, to)
	if from == to {
		return
	}
	p := u.Node(1)
	u.stop(1)
	before := len(p.Output())
	p.Args[0] = older
	p.MustStart()
	waitFor(u.t, "the older version to exit", upgradeTimeout, p.Exited)
	out := p.Output()[before:]
	if p.State().ExitCode() == 0 || !strings.Contains(out, "run that version or a newer one on this node") {
		u.t.Errorf("the older version ended with %v and wrote:\n%s", p.State(), out)
	}
	u.restart(1, newer)
}

// checkNextFeatures checks whether the features of bin/raftsman-next are in use: a
// field in the peer handshake, a key in etcd and a kind of log entry.
func (u *upgrade) checkNextFeatures(want bool) {
	u.t.Helper()
	check := func() error {
		handshake := slices.ContainsFunc(u.Nodes, func(p *harness.Process) bool { return strings.Contains(p.Output(), "a peer tells the cluster's level") })
		if handshake != want {
			return fmt.Errorf("new handshake field in use: %v, want %v", handshake, want)
		}
		key := fmt.Sprintf("%sraised/%d", keyBase, featurelevel.Known+1)
		if got := strings.Contains(u.etcdctl("get", "--keys-only", key), key); got != want {
			return fmt.Errorf("%s is in etcd: %v, want %v", key, got, want)
		}
		for id := 1; id <= 3; id++ {
			// The exit code is ignored: the end of a log that is being written may look torn.
			out, _ := u.cli(u.current, "debug", "wal", u.DataDir(id))
			batches, notes := strings.Count(out, " batches"), strings.Count(out, "entry has kind ")
			if batches == 0 || notes > 0 != want {
				return fmt.Errorf("node %d has %d entries with records and %d of the new kind, want some of the new kind: %v", id, batches, notes, want)
			}
		}
		return nil
	}
	if want {
		u.eventually("features of the next level", check)
	} else if err := check(); err != nil {
		u.t.Errorf("before the raise: %v", err)
	}
}
