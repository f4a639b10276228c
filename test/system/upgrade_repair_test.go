//go:build system

package system

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// repairMessage matches the log messages of a node that cannot read something it has
// stored, or that replaces it with a copy from elsewhere.
var repairMessage = regexp.MustCompile(`msg="[^"]*(damaged|corrupt|mended|repair|rebuil|set aside|quarantin|` +
	`can't be (read|opened)|cannot (read|load)|unreadable|can't apply|does not decode|invalid|malformed|lost or rolled back|` +
	`makes no sense|does not hold what it held)`)

// sourceMessage is in the messages about a mirror's slow source, which repairMessage also matches.
const sourceMessage = "a mirror's source"

// fetchMessage is what a follower logs when a snapshot transfer begins.
const fetchMessage = `msg="fetching segments from the leader"`

// checkCopyWithoutEtcd kills the cluster and starts bin/raftsman on a copy of all its
// directories while etcd is down. Then the release's files are the only source of
// data: in a rolling upgrade, raft and etcd would silently resupply a log tail or a
// metadata file that the new binary has discarded. Afterwards etcd and the nodes are
// stopped; the nodes' next start runs the release on the original directories.
func (u *upgrade) checkCopyWithoutEtcd() {
	u.t.Helper()
	if u.hasLevel6() {
		u.writeViewChanges()
	}
	u.stopAll(syscall.SIGKILL)
	u.killEtcd()
	if u.store == "wal" { // without a snapshot no index is certain to be on disk
		u.checkIndexes()
	}
	// The copies take the originals' paths, because a data directory names its WAL directory.
	dirs := []string{u.DataDir(1), u.DataDir(2), u.DataDir(3), u.walDir, u.tierDir}
	for _, dir := range dirs {
		if err := errors.Join(os.Rename(dir, dir+".original"), os.CopyFS(dir, os.DirFS(dir+".original"))); err != nil {
			u.t.Fatal(err)
		}
	}
	for _, p := range u.Nodes {
		p.Args[0] = u.current
	}
	u.startAll()
	u.checkIntact("in a copy of the release's files, without etcd")
	u.stopAll(syscall.SIGKILL)
	for _, dir := range dirs {
		if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+".original", dir)); err != nil {
			u.t.Fatal(err)
		}
	}
	for _, p := range u.Nodes {
		p.Args[0] = u.released
	}
}

// checkLogsForRepairs fails if a node has logged a repair since the release finished
// writing.
func (u *upgrade) checkLogsForRepairs() {
	u.t.Helper()
	for i, start := range u.logStart {
		p := u.Nodes[i]
		text := p.Output()[start:]
		text = text[:strings.LastIndexByte(text, '\n')+1]
		for line := range strings.Lines(text) {
			if repairMessage.MatchString(line) && !strings.Contains(line, sourceMessage) || !u.mayFetch && strings.Contains(line, fetchMessage) {
				u.t.Fatalf("%s (%s) could not use what it had stored:\n%s", p.Name, u.version(p), line)
			}
		}
		u.logStart[i] += len(text)
	}
}

// checkNoRepairs looks for repairs in the logs, and in the metrics and files of a
// running node. Metrics reset at a restart, so every stop calls it first.
func (u *upgrade) checkNoRepairs(id int) {
	u.t.Helper()
	if u.logStart == nil {
		return
	}
	u.checkLogsForRepairs()
	for _, name := range []string{"raftsman_segments_damaged", "raftsman_segments_mended_total"} {
		if n := u.metric(id, name); n > 0 {
			u.t.Fatalf("node %d has %s = %v", id, name, n)
		}
	}
	for _, pattern := range []string{"damaged-*", "*.damaged", "rebuilding.json", "partitions/*.set-aside", "partitions/*/damaged", "partitions/*/*/damaged"} {
		if found, _ := filepath.Glob(filepath.Join(u.DataDir(id), pattern)); len(found) > 0 {
			u.t.Fatalf("node %d has quarantined files: %v", id, found)
		}
	}
	for _, dir := range u.want.replicaDirs {
		if _, err := os.Stat(dir); err != nil {
			u.t.Fatalf("a replica of the release was replaced: %v", err)
		}
	}
}

// checkClusterVerify has the cluster compare all replicas and their checksums.
func (u *upgrade) checkClusterVerify() {
	u.t.Helper()
	u.eventually("cluster verify", func() error {
		v, code, stderr := u.verify(1, "--quiet")
		if len(v.Differences) > 0 {
			u.t.Fatalf("cluster verify found differences: %+v\n%s", v, stderr)
		}
		if code != 0 || !v.Complete || v.Partitions < len(u.want.logs) || v.Replicas != 3*v.Partitions {
			return fmt.Errorf("exit code %d, %+v\n%s", code, v, stderr)
		}
		return nil
	})
	for id := 1; id <= 3; id++ {
		u.checkNoRepairs(id)
	}
	u.step("cluster verify is clean")
}
