//go:build system

package system

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A backup's first fetch takes four batches of gapBatchBytes. The fifth is trimmed before the next fetch.
const gapBatchBytes, gapFirst, gapNext = 900_000, 4, 5

// gappedBackup is a backup of one topic at the mirrors' source.
type gappedBackup struct {
	topic, dir string
	log        storedLog // what it has
}

// verifiedBackup is the output of `raftsman backup verify -o json`.
type verifiedBackup struct {
	ID    string
	Whole bool
	Gaps  []backup.Gap
}

func (b gappedBackup) compare(got verifiedBackup) error {
	if want := []backup.Gap{{Topic: b.topic, First: gapFirst, Next: gapNext}}; got.Whole || !slices.Equal(got.Gaps, want) {
		return fmt.Errorf("got %+v, want the gaps %+v", got, want)
	}
	return nil
}

// backUpWithGap has the release make a backup that a trim overtakes in the middle of a partition. If the
// backup is faster, it tries again with another topic.
func (u *upgrade) backUpWithGap() (b gappedBackup) {
	u.t.Helper()
	if !u.hasLevel7() {
		return b
	}
	u.eventually("a backup with a gap", func() error {
		b.topic = "overtaken-" + rand.Text()
		b.dir = filepath.Join(u.Dir, b.topic)
		at := place{b.topic, 0}
		u.source.retryCLI(u.released, "topic", "create", b.topic, "--if-not-exists", "--partitions", "1", "--replication-factor", "1")
		for range gapNext {
			u.source.produce(at, kgo.NoCompression(), oversizedBatch(gapBatchBytes))
		}
		u.source.produce(at, kgo.NoCompression(), u.batches(1, time.Hour)...)
		b.log = u.source.want.logs[at]
		b.log.records = slices.Delete(b.log.records, gapFirst, gapNext)
		u.overtake(b)
		var got verifiedBackup
		if err := u.cliJSON(u.released, &got, "backup", "verify", b.dir); err != nil {
			return err
		}
		return b.compare(got)
	})
	u.step("the release has made a backup with a gap")
	return b
}

// overtake runs a backup whose rate limit delays its second fetch, and pauses it there for a trim.
func (u *upgrade) overtake(b gappedBackup) {
	u.t.Helper()
	var out bytes.Buffer
	cmd := exec.CommandContext(u.t.Context(), u.released, "backup", "create", b.dir, b.topic, "--no-groups", "--rate", "1500000", "--brokers", u.source.Kafka[0])
	cmd.Env, cmd.Stdout, cmd.Stderr = child.Environ(), &out, &out
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	testwait.Wait{Limit: upgradeTimeout}.For(u.t, "the backup's first fetch", func() error {
		counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", cmd.Process.Pid))
		var read int
		if _, scanErr := fmt.Sscanf(string(counters), "rchar: %d", &read); read < gapFirst*gapBatchBytes {
			return errors.Join(err, scanErr, fmt.Errorf("it has read %d bytes", read))
		}
		return nil
	})
	err := cmd.Process.Signal(syscall.SIGSTOP)
	u.source.retryCLI(u.released, "topic", "trim", b.topic, "--before", fmt.Sprint(gapNext))
	if err := errors.Join(err, cmd.Process.Signal(syscall.SIGCONT), cmd.Wait()); err != nil {
		u.t.Fatalf("the release's backup: %v\n%s", err, &out)
	}
}

// restoreWithGap has bin/raftsman name the gap, restore the records on both sides of it, and add a whole backup.
func (u *upgrade) restoreWithGap(b gappedBackup) {
	u.t.Helper()
	if !u.hasLevel7() {
		return
	}
	var got verifiedBackup
	if err := errors.Join(u.cliJSON(u.current, &got, "backup", "verify", b.dir, "--accept-loss"), b.compare(got)); err != nil {
		u.t.Fatalf("bin/raftsman verifies the release's backup with a gap: %v", err)
	}
	out, err := u.cli(u.current, "backup", "verify", b.dir)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != exitcode.Refused || !strings.Contains(out, b.topic) {
		u.t.Fatalf("backup verify must refuse the backup with a gap: %v\n%s", err, out)
	}
	u.retryCLI(u.current, "backup", "restore", "--quiet", b.dir, "--id", got.ID, "--replication-factor", "3")
	u.checkLog("after the restore of a backup with a gap", place{b.topic, 0}, readUncommitted, b.log)

	u.source.retryCLI(u.current, "backup", "create", "--quiet", b.dir, b.topic, "--no-groups")
	u.retryCLI(u.current, "backup", "verify", b.dir)
	u.step("the backup with a gap is restored and continued")
}
