//go:build system

package system

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/featurelevel"
)

// TestUpgradeFromRelease checks, for each commit in test/compat/releases.txt, that
// everything the released binary stored on disk, in etcd and in a backup is intact
// after an upgrade to the working tree.
//
// The release writes the data (upgrade_write_test.go). Under load the nodes then move
// to bin/raftsman one by one, back to the release and forward again, and the feature
// level is raised. The same steps lead on to bin/raftsman-next, whose level is always
// one higher, so that at least one raise has an effect. Finally all nodes are killed
// and started again. No node may repair or refetch data at any point: that would hide
// a format that the new binary cannot read (upgrade_repair_test.go).
func TestUpgradeFromRelease(t *testing.T) {
	t.Parallel()
	for _, commit := range releasedCommits(t) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			t.Run("wal", func(t *testing.T) { testRollingUpgrade(t, releasedBinary(t, commit)) })
			t.Run("boltdb", func(t *testing.T) { testBoltDBUpgrade(t, releasedBinary(t, commit)) })
		})
	}
}

func testRollingUpgrade(t *testing.T, released string) {
	t.Parallel()
	u := startUpgrade(t, released, "wal")
	u.writeWithRelease()
	backup := u.backUp()
	u.checkIntact("on the release")
	u.checkCopyWithoutEtcd()
	u.startEtcd()
	u.startAll()
	u.startTraffic()

	releasedLevel := u.levels().Level
	u.rollForward(releasedLevel, featurelevel.Known, u.current)
	u.writeWithCurrent()
	u.checkIntact("after the rolling upgrade")
	u.roll(u.released)
	u.checkIntact("back on the release")
	u.roll(u.current)
	u.raise(releasedLevel, featurelevel.Known, u.released, u.current)
	u.restoreBackup(backup)
	u.checkSideBySide()

	u.rollForward(featurelevel.Known, featurelevel.Known+1, u.next)
	u.roll(u.current)
	u.roll(u.next)
	u.checkNextFeatures(false)
	u.raise(featurelevel.Known, featurelevel.Known+1, u.current, u.next)
	u.checkNextFeatures(true)

	// kcat may wait 10 s before it reconnects, so only franz-go runs through the kill.
	u.kcat.finish(t, u.kafka)
	u.stopAll(syscall.SIGKILL)
	u.startAll()
	u.awaitTraffic()
	u.finishTraffic()
	u.checkIntact("after SIGKILL")
	u.checkClusterVerify()
	u.awaitLevel(featurelevel.Known+1, featurelevel.Known+1)
}

// testBoltDBUpgrade covers what differs with --raft-store boltdb: bin/raftsman must
// read the release's raft log.
func testBoltDBUpgrade(t *testing.T, released string) {
	t.Parallel()
	u := startUpgrade(t, released, "boltdb")
	u.writeWithRelease()
	u.checkIntact("on the release")
	u.checkCopyWithoutEtcd()
}

// checkSideBySide makes sure that the release's partitions have kept their raft groups, and that
// the restored ones, which are checked along with them from now on, are in shards.
func (u *upgrade) checkSideBySide() {
	u.t.Helper()
	old, shared := 0, 0
	u.json("assignments/", func(key, value string) {
		switch inShard := strings.Contains(value, `"shard":`); {
		case strings.HasPrefix(key, "restored-") && inShard:
			shared++
		case inShard:
			u.t.Errorf("%s of the release is in a shard: %s", key, value)
		default:
			old++
		}
	})
	if u.step("%d partitions have groups of their own, %d are in shards", old, shared); old == 0 || shared == 0 {
		u.t.Fail()
	}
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

// releasedCommits reads test/compat/releases.txt.
func releasedCommits(t *testing.T) (commits []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "compat", "releases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if fields := strings.Fields(line); len(fields) > 0 {
			commits = append(commits, fields[0])
		}
	}
	if len(commits) == 0 {
		t.Fatal("test/compat/releases.txt lists no commit")
	}
	return commits
}

// releasedBinary is the binary that test/compat/build.sh has built for a commit.
func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", ".cache", "releases", commit, "raftsman"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%s is missing: run test/compat/build.sh", path)
	}
	return path
}
