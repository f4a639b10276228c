//go:build system

package system

import (
	"encoding/json"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/compat/releases"
)

// TestUpgradeFromRelease checks, for each commit in test/compat/releases.txt, that
// everything the released binary stored on disk, in etcd and in a backup is intact
// after an upgrade to the working tree. A release's feature level decides what it writes.
//
// From each level on, a release writes the following. The test confirms that this state is partly in snapshots and
// partly only in the raft log.
//
//   - Level 1: plain, compacted, trimmed and deleted topics, producer state, offsets, settings, backups and an embedded
//     etcd.
//   - Level 3: its CA, certificates, users, ACLs and quotas.
//   - Level 4: committed, aborted and open transactions, and a KIP-848 group.
//   - Level 5: shards and a split.
//   - Level 6: tiered segments, mirrors, share groups, a merge, --wal-dir, view-changes and encrypted backups.
//   - Level 7: signs in the store, switches there and back, a recopy, a mirror's exclusions, back-off, redrives, lost
//     jobs, its broker settings and a backup with a gap.
//   - Level 8: schemas, protection against deletion, ACLs for groups and logouts.
//
// Only the previous release runs beside the current binary. The clusters of older ones stop for the upgrade. In the
// first three subtests, every replica must return everything that was written, and any repair is a failure, because it
// would hide an unreadable format.
//
//   - wal: the current binary opens a copy of the data while etcd is down. Then the nodes are upgraded: those of the
//     previous release one by one under load, back and forward again. The test raises the feature level, finishes the
//     release's open work, switches, recopies and redrives again, purges a tiered topic, restores the backups, and
//     kills and restarts all nodes.
//   - boltdb: the current binary opens such a copy with --raft-store boltdb.
//   - catch-up, for the previous release: each version installs the other's snapshots, and both take part in a split.
//   - embedded-etcd: all nodes are killed and upgraded. The etcd members, CA, logins, logouts and ACLs must survive.
//
// The test does not cover S3, Azure, --seeds, mirrored transactions or ACLs, the entries that correct a wrong
// clock's stamps, snapshot transfers of internal topics, or the summaries of 512 or more aborted transactions. Nor does
// it upgrade during a split, merge, switch, CA rotation, replica move or consumer group rebalance.
func TestUpgradeFromRelease(t *testing.T) {
	t.Parallel()
	for _, release := range listReleases(t) {
		t.Run(release.Commit, func(t *testing.T) {
			t.Parallel()
			r := findRelease(t, release)
			if release == previousRelease(t) {
				t.Run("wal", func(t *testing.T) { testUpgrade(t, r, (*upgrade).rollThereAndBack) })
				t.Run("catch-up", func(t *testing.T) { testCatchUpAcrossVersions(t, r) })
			} else {
				t.Run("wal", func(t *testing.T) { testUpgrade(t, r, (*upgrade).upgradeStopped) })
			}
			t.Run("boltdb", func(t *testing.T) { testBoltDBUpgrade(t, r) })
			t.Run("embedded-etcd", func(t *testing.T) { testEmbeddedEtcdUpgrade(t, r) })
		})
	}
}

// testUpgrade has the release write the data (upgrade_write_test.go). replace gets the stopped nodes, and
// leaves them running bin/raftsman under load. Then the feature level is raised, and finally all nodes are
// killed and started again. No node may repair data, or refetch it before the raise: that would hide a format
// that the new binary cannot read (upgrade_repair_test.go).
func testUpgrade(t *testing.T, r releasedBinary, replace func(*upgrade)) {
	t.Parallel()
	u := startUpgrade(t, r, "wal")
	u.writeWithRelease()
	u.backUp(u.released)
	backedUp := u.want.logs[plainLog1].end
	u.writeLogTail()
	backup := u.backUpIncrementally(backedUp)
	gapped := u.backUpWithGap()
	schemas := u.backUpSchemas()
	u.checkIntact("on the release")
	u.checkCopyWithoutEtcd()
	u.startEtcd()

	replace(u)
	u.checkSwitchRefused()
	u.allowMerges()
	u.raise(r.level, featurelevel.Known, u.released, u.current)
	u.commitOpenTransactions()
	u.finishLevel7()
	u.finishLevel6()
	u.restoreBackup(backup)
	u.restoreWithGap(gapped)
	u.restoreSchemas(schemas)
	u.checkProtection()
	u.checkSideBySide()
	u.mergeAll()
	u.awaitPurge()
	u.finishWithKill(featurelevel.Known)
}

// rollThereAndBack moves the nodes to bin/raftsman one by one, back to the release, and forward again.
// The mirrors' source stays on the release.
func (u *upgrade) rollThereAndBack() {
	u.t.Helper()
	u.startAll()
	u.startTraffic()
	u.rollForward(u.releasedLevel, featurelevel.Known, u.current)
	u.writeWithCurrent()
	u.checkIntact("after the rolling upgrade")
	u.roll(u.released)
	u.checkIntact("back on the release")
	u.roll(u.current)
}

// upgradeStopped starts all nodes with bin/raftsman, and upgrades the mirrors' source too.
func (u *upgrade) upgradeStopped() {
	u.t.Helper()
	if u.source != nil {
		u.upgradeSource()
	}
	u.commands = u.current
	for _, p := range u.Nodes {
		p.Args[0] = u.current
	}
	u.startAll()
	u.checkIntact("after the upgrade")
	u.startTraffic()
	u.writeWithCurrent()
	u.checkIntact("at the release's feature level")
}

// finishWithKill kills and starts all nodes under load, and checks everything for the last time.
func (u *upgrade) finishWithKill(level int) {
	u.t.Helper()
	// kcat may wait 10 s before it reconnects, so only franz-go runs through the kill.
	u.kcat.finish(u.t, u.Kafka)
	u.stopAll(syscall.SIGKILL)
	u.startAll()
	u.awaitTraffic()
	u.finishTraffic()
	u.checkIntact("after SIGKILL")
	u.checkClusterVerify()
	u.awaitLevel(level, level)
}

// TestUpgradeToNext upgrades from bin/raftsman to bin/raftsman-next, whose feature level is
// always one higher.
func TestUpgradeToNext(t *testing.T) {
	t.Parallel()
	u := startUpgrade(t, releasedBinary{harness.Binary(t, "raftsman"), featurelevel.Known}, "wal")
	u.next = harness.Binary(t, "raftsman-next")
	u.writeWithRelease()
	u.writeLogTail()
	u.startTraffic()
	u.rollForward(featurelevel.Known, featurelevel.Known+1, u.next)
	u.roll(u.current)
	u.roll(u.next)
	u.checkNextFeatures(false)
	u.raise(featurelevel.Known, featurelevel.Known+1, u.current, u.next)
	u.checkNextFeatures(true)
	u.finishWithKill(featurelevel.Known + 1)
}

// testBoltDBUpgrade covers what differs with --raft-store boltdb: bin/raftsman must
// read the release's raft log.
func testBoltDBUpgrade(t *testing.T, r releasedBinary) {
	t.Parallel()
	u := startUpgrade(t, r, "boltdb")
	u.writeWithRelease()
	u.writeLogTail()
	u.checkIntact("on the release")
	u.checkCopyWithoutEtcd()
}

// rollForward upgrades all nodes of a cluster at level from to a program that knows
// level to. A raise must be refused while one node does not know that level.
func (u *upgrade) rollForward(from, to int, program string) {
	u.t.Helper()
	u.restart(1, program)
	u.restart(2, program)
	if from < to {
		u.checkRaiseRefused(program)
	}
	u.restart(3, program)
}

// roll restarts all nodes with a program, one after the other.
func (u *upgrade) roll(program string) {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		u.restart(id, program)
	}
}

func listReleases(t *testing.T) []releases.Release {
	t.Helper()
	all, err := releases.List("../..")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// previousRelease is the only one from which a rolling upgrade is supported.
func previousRelease(t *testing.T) releases.Release {
	t.Helper()
	all := listReleases(t)
	return all[len(all)-1]
}

// releasedBinary is the program of a release, and the highest feature level that it supports.
type releasedBinary struct {
	program string
	level   int
}

// findRelease returns what test/compat/build.sh has built for a commit. It starts one node
// to learn the feature level, because a new cluster has the highest.
func findRelease(t *testing.T, release releases.Release) releasedBinary {
	t.Helper()
	path := release.Binary
	if path == "" {
		t.Skip("RAFTSMAN_RELEASES leaves this release out")
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%s is missing: run `make build-releases`", path)
	}
	c := clusterSpec{nodes: 1, ttl: 30 * time.Second, program: path}.start(t)
	var report featurelevel.Report
	out := command(t, "", path, "cluster", "level", "--http", c.HTTP[0], "-o", "json")
	if err := json.Unmarshal(out, &report); err != nil || report.Level < 1 {
		t.Fatalf("%s reports no feature level: %v\n%s", release.Commit, err, out)
	}
	c.Node(1).MustKill()
	c.killEtcd()
	return releasedBinary{path, report.Level}
}
