//go:build system

package system

import (
	"encoding/json"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// hasLevel7 reports whether the release has signs in the store, switches, recopies, back-off, redrives
// and backups that name their gaps.
func (u *upgrade) hasLevel7() bool { return u.releasedLevel >= featurelevel.Evidence }

// createLevel7 has the release write the state that will be in snapshots.
func (u *upgrade) createLevel7() {
	u.t.Helper()
	u.createPurged()
	u.createSwitched()
	u.switchThereAndBack(u.released)
	u.createMirror(recopiedLog, "--topics", recopiedLog.topic)
	u.recopy(u.released)
	u.writeRetries()
}

// writeLevel7Tail has the release write the same kinds of state again, for the raft log.
func (u *upgrade) writeLevel7Tail() {
	u.t.Helper()
	if !u.hasLevel7() {
		return
	}
	u.switchThereAndBack(u.released)
	u.writeRetries()
	if u.store == "wal" {
		u.checkLevel7Files()
	}
}

// finishLevel7 continues the release's work. awaitPurge checks the last of it.
func (u *upgrade) finishLevel7() {
	u.t.Helper()
	if !u.hasLevel7() {
		return
	}
	u.startPurge()
	u.finishRetries()
	u.switchThereAndBack(u.current)
	u.recopy(u.current)
}

func (u *upgrade) checkLevel7(when string) {
	u.t.Helper()
	for name, g := range u.want.retries {
		u.eventually(when+": share group "+name, func() error { return u.compareRetries(name, g) })
	}
}

// checkLevel7Files checks that every node's snapshots have the first two switches and the first
// redrive, and that the later ones are only in the raft log.
func (u *upgrade) checkLevel7Files() {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		all := u.snapshots(u.released, id)
		if m := all[switchedLog.String()].Manifest.Mirror; m.Generation == 0 || m.Generation >= u.want.generation {
			u.t.Fatalf("the snapshot on node %d has the mirror %+v, want a generation between 0 and %d", id, m, u.want.generation)
		}
		groups := 0
		for _, g := range all[jobsLog.String()].Manifest.Shares.Groups {
			if _, ok := u.want.retries[g.Name]; ok && len(g.Redrives.Marks) > 0 && g.Lost.Dropped.Records > 0 {
				groups++
			}
		}
		if groups == 0 || groups == len(u.want.retries) {
			u.t.Fatalf("the snapshot on node %d has the redrives and losses of %d of %d share groups, want some", id, groups, len(u.want.retries))
		}
	}
}

// cliJSON runs a command with -o json, and decodes its output.
func (u *upgrade) cliJSON(program string, result any, args ...string) error {
	out, err := u.cli(program, append(args, "-o", "json")...)
	if err == nil {
		err = json.Unmarshal([]byte(out), result)
	}
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", args, err, out)
	}
	return nil
}
