//go:build system

package system

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// hasLevel6 reports whether the release has tiered storage, mirrors, share groups, merges, change
// files for the view, --wal-dir and encrypted backups.
func (u *upgrade) hasLevel6() bool { return u.releasedLevel >= featurelevel.Merges }

// level6Logs are the partitions with the state of that level. With shards, the release merges them into one.
var level6Logs = []place{tieredLog, mirroredLog, jobsLog}

// createLevel6 has the release write the state that will be in snapshots.
func (u *upgrade) createLevel6() {
	u.t.Helper()
	u.createTiered()
	u.createQueue()
	u.createMirrors()
	u.promote(u.released, promotedLog)
	u.writeLevel6()
	u.awaitEviction()
	if u.sharded() {
		u.mergeWithRelease(level6Logs)
	}
}

// writeLevel6 has the running versions upload segments, store acknowledgements and copy records.
func (u *upgrade) writeLevel6() {
	u.t.Helper()
	if u.hasLevel6() {
		u.writeTiered()
		u.writeShareGroups()
		u.writeMirrored()
		u.checkLevel6("after writing")
		u.step("segments are uploaded, jobs acknowledged and records mirrored")
	}
}

// finishLevel6 continues the release's work in the ways that cannot be repeated.
func (u *upgrade) finishLevel6() {
	u.t.Helper()
	if u.hasLevel6() {
		u.finishShareGroups()
		u.promote(u.current, mirroredLog)
		u.evictUploaded()
		u.checkLevel6("after the second deliveries, the promotion and the eviction")
	}
}

func (u *upgrade) checkLevel6(when string) {
	u.t.Helper()
	if u.hasLevel6() {
		u.checkTiers(when)
		u.checkShareGroups(when)
		u.checkMirrors(when)
	}
}

// checkLevel6Files checks that the release has the state of tiers, mirrors and share groups in every
// node's snapshots, further share groups only in the raft log, and that log where --wal-dir says.
func (u *upgrade) checkLevel6Files() {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		all := u.snapshots(u.released, id)
		of := func(at place) *debugManifest {
			if all[at.String()].Manifest == nil {
				u.t.Fatalf("node %d has no snapshot of %v", id, at)
			}
			return all[at.String()].Manifest
		}
		if tiers := of(tieredLog).Tiers; tiers == nil || tiers.Local != u.want.evicted {
			u.t.Fatalf("the snapshot on node %d has the tiers %+v, want the local start %d", id, tiers, u.want.evicted)
		}
		for at, state := range u.want.mirrors {
			if m := of(at).Mirror; m == nil || m.Promoted != (state == mirrorPromoted) {
				u.t.Fatalf("the snapshot of %v on node %d has the mirror %+v, want a %s one", at, id, m, state)
			}
		}
		groups := 0
		for _, g := range of(jobsLog).Shares.Groups {
			if _, ok := u.want.shareGroups[g.Name]; ok && g.Ranges != "" {
				groups++
			}
		}
		if groups == 0 || groups == len(u.want.shareGroups) {
			u.t.Fatalf("the snapshot on node %d has acknowledgements of %d of %d share groups, want some", id, groups, len(u.want.shareGroups))
		}
	}
	if files, _ := filepath.Glob(filepath.Join(u.walDir, "wal", "*.wal")); len(files) == 0 || fileExists(filepath.Join(u.DataDir(walDirNode), "wal")) {
		u.t.Fatalf("the WAL of node %d is not in %s alone", walDirNode, u.walDir)
	}
}

// writeViewChanges makes the view so large that nodes save only its changes. It then alters a topic
// until every node has that in a change file, and not in view.json.
func (u *upgrade) writeViewChanges() {
	u.t.Helper()
	for i := range 5 {
		var puts strings.Builder
		for j := range 100 {
			fmt.Fprintf(&puts, "put %squotas/clients/unused-%d-%d %q\n", keyBase, i, j, `{"producer_byte_rate":1024}`)
		}
		command(u.t, "\n"+puts.String()+"\n\n", harness.Binary(u.t, "etcdctl"), "--endpoints", u.EtcdURL[0], "--command-timeout", upgradeTimeout.String(), "txn")
	}
	value := int64(987654321000)
	nodesWith := func(pattern string) (n int) {
		for id := 1; id <= 3; id++ {
			files, _ := filepath.Glob(filepath.Join(u.DataDir(id), pattern))
			if slices.ContainsFunc(files, func(name string) bool {
				data, _ := os.ReadFile(name)
				return bytes.Contains(data, fmt.Append(nil, value))
			}) {
				n++
			}
		}
		return n
	}
	alter := func() {
		value++
		u.alterTopic(plainLog.topic, "retention.bytes", fmt.Sprint(value))
	}
	alter()
	u.eventually("a topic's setting in view-changes", func() error {
		if nodesWith("view.json") > 0 {
			alter()
		}
		if n := nodesWith("view-changes/*.json"); n < 3 {
			return fmt.Errorf("%d nodes have it there", n)
		}
		return nil
	})
}
