package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestScripts runs what scripts rely on.
func TestScripts(t *testing.T) {
	clitest.ClearEnv(t)
	n := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DrainTimeout = -1 }).Member(1).Node
	t.Setenv("RAFTSMAN_BROKERS", n.KafkaAddr())
	topics := 0
	stores := func(t *testing.T, code int, input, flags, want string, says ...string) {
		t.Helper()
		topics++
		expectLine(t, code, input, fmt.Sprintf("produce t%d %s", topics, flags), says...)
		if got := expectLine(t, 0, "", fmt.Sprintf("consume t%d", topics)); got != want {
			t.Errorf("stored %q, want %q", got, want)
		}
	}
	t.Run("bytes", func(t *testing.T) {
		const mixed = "one\nn\xe9e\n\x00\xff\r\n"
		stores(t, exitcode.Usage, mixed, "", "one\n", "line 2", "Latin-1", "--raw")
		stores(t, 0, mixed, "--raw", mixed)
		stores(t, 0, mixed, "--skip-invalid", "one\n")
		stores(t, 0, "one\rtwo\r", "--skip-invalid", "", "CR alone")
		stores(t, 0, "x\x00y\x00", "--encoding utf-16le", "xy\n")
		stores(t, exitcode.Usage, "x\x00y\x00\n\x00", "", "", "UTF-16 without a byte order mark", "utf-16le")
		stores(t, exitcode.Usage, inUTF16("x\n")+"y", "", "x\n", "not valid UTF-16LE")
		stores(t, 0, "x\n\n \n", "-o json", "x\n", "2 blank lines skipped")
		stores(t, 0, `{"value":"x","value_base64":"eA==","key":"k","key_base64":""}`, "--format json", "x\n")
		expectLine(t, exitcode.Usage, "", "produce t1 --file "+saved(t, mixed), "2 lines are invalid, so nothing was written")
	})
	t.Run("a record that fits only when compressed", func(t *testing.T) {
		lines := "first\n" + strings.Repeat("x", 50_000) + "\nlast\n"
		expectLine(t, 0, "", "topic create narrow -c max.message.bytes=2000")
		expectLine(t, 0, lines, "produce narrow --compression gzip")
		if got := expectLine(t, 0, "", "consume narrow"); got != lines {
			t.Errorf("stored %.20q, %d bytes", got, len(got))
		}
	})
	t.Run("settings for another machine", func(t *testing.T) {
		expectLine(t, 0, "", "config print --etcd-cacert "+filepath.Join(t.TempDir(), "ca.pem"), "would refuse")
	})
	t.Run("printed defaults are the real ones", func(t *testing.T) {
		cfg := node.Config{DataDir: t.TempDir(), MemoryLimit: 256 << 20}.WithDefaults()
		line := "config print -o json --memory-limit 256MiB --wal-size-limit 2GiB --data-dir " + cfg.DataDir
		for name, want := range map[string]int64{
			"compaction-memory": cfg.CompactionMemory, "segment-bytes": cfg.SegmentBytes, "shards-per-node": int64(cfg.ShardsPerNode), "wal-size-limit": 2 << 30,
		} {
			expectWords(t, line, fmt.Sprintf(`%q, "value": "%d"`, name, want))
		}
	})
	t.Run("a misspelt variable", func(t *testing.T) {
		t.Setenv("RAFTSMAN_UNRELATED", "x")
		expectLine(t, 0, "", "config print")
		t.Setenv("RAFTSMAN_SECRUE", "true")
		expectLine(t, exitcode.Usage, "", "config print", "did you mean RAFTSMAN_SECURE?")
	})
	t.Run("exit codes", func(t *testing.T) {
		absent := filepath.Join(t.TempDir(), "absent")
		for line, code := range map[string]int{
			"topic describe absent": 3, "topic create a -p 0": 3, "ops describe absent": 3, "node describe 9": 3,
			"produce a --file " + absent: 2, "debug wal " + absent: 2, "topic create a -c retention.ms=soon": 2,
			"node drain 9": 3, "produce a --acks 2": 2, "config print --config " + absent: 2,
		} {
			expectLine(t, code, "", line)
		}
	})
}

// TestOnlyTypedCommandsAsk runs itself on a terminal, where the answer no is waiting. A script does not read it.
func TestOnlyTypedCommandsAsk(t *testing.T) {
	const child = "TEST_COMMAND_LINE"
	if line := os.Getenv(child); line != "" {
		os.Exit(run(t.Context(), strings.Fields(line)))
	}
	for shell, want := range map[string]int{"-m": exitcode.Cancelled, "+m": exitcode.Refused} { // job control, as at a prompt; none, as in a script
		clitest.ClearEnv(t)
		expectLine(t, 0, "", "profile create old -b "+clitest.DeadAddr(t))
		tty, keyboard := terminal(t, 80, 24)
		if _, err := keyboard.WriteString("n\n"); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "sh", shell, "-c", `"$@"; exit $?`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=profile delete old")
		cmd.Stdin, cmd.Stderr, cmd.SysProcAttr = tty, tty, &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("sh %s: %v, want exit code %d", shell, err, want)
		}
	}
}
