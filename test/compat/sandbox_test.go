//go:build compat

package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// timeout bounds each command and wait. Only a failure reaches it.
const timeout = time.Minute

// sandbox is `raftsman dev` on the default ports, in a network namespace that has only a loopback. Its
// directory is the home and the working directory of all commands.
type sandbox struct {
	*harness.Processes
	t       *testing.T
	version version
	enter   []string // runs a program in the namespace
	servers []*harness.Process
}

var (
	needsSecurity = regexp.MustCompile(`raftsman (security|user|acl|quota|apply) |--security`)
	needsSource   = regexp.MustCompile(`mirror|schema import`)
)

func newSandbox(t *testing.T, v version) *sandbox {
	s := &sandbox{Processes: harness.NewProcesses(t), t: t, version: v}
	bin := filepath.Join(s.Dir, "bin")
	expect.NoError(t, os.Mkdir(bin, 0o700), os.WriteFile(filepath.Join(s.Dir, "raftsman.yaml"), []byte("cluster: default\n"), 0o600))
	for _, name := range append([]string{v.binary, harness.Binary(t, "etcdctl")}, programs...) {
		expect.NoError(t, os.Symlink(s.find(name), filepath.Join(bin, filepath.Base(name))))
	}
	s.WorkDir = s.Dir
	s.Env = []string{"PATH=" + bin, "HOME=" + s.Dir, "TMPDIR=" + s.Dir, "TZ=UTC", "GOMAXPROCS=1", "RAFTSMAN_CONFIG=raftsman.yaml"}
	return s
}

// startSandbox starts the clusters that a script needs, and creates what it mentions.
func startSandbox(t *testing.T, v, release version, script string) *sandbox {
	s := newSandbox(t, v)
	secure := needsSecurity.MatchString(script) && !needsSource.MatchString(script)
	s.enter = []string{s.find("unshare"), "--map-root-user", "--net", s.find("sh"), "-c", `"$0" link set lo up && exec "$@"`, s.find("ip")}
	s.dev("data", fmt.Sprint("--secure=", secure))
	s.enter = []string{s.find("nsenter"), "--target", fmt.Sprint(s.servers[0].PID()), "--user", "--net", "--preserve-credentials"}
	if needsSource.MatchString(script) {
		s.dev("source", "--nodes", "1", "--kafka-port", "19092", "--http-port", "18080", "--etcd-port", "12379")
	}
	s.Env = append(s.Env, "RAFTSMAN_BROKERS=127.0.0.1:9092", "RAFTSMAN_HTTP=127.0.0.1:8080", "ETCDCTL_ENDPOINTS=http://127.0.0.1:2379")
	if secure {
		s.Env = append(s.Env, "RAFTSMAN_PROFILE_FILE=data/client/profile.yaml")
	}
	setup, err := filepath.Abs("testdata/setup.sh")
	expect.NoError(t, err)
	if _, code := s.run(`. "$0" "$@"`, setup, script, release.source); code != 0 {
		t.Fatalf("testdata/setup.sh fails with %s", v.binary)
	}
	return s
}

func (s *sandbox) find(program string) string {
	path, err := exec.LookPath(program)
	expect.NoError(s.t, err)
	return path
}

// dev starts a cluster, and returns the JSON with its addresses.
func (s *sandbox) dev(name string, flags ...string) (addresses []byte) {
	file := filepath.Join(s.Dir, name+".json")
	command := []string{s.version.binary, "dev", "--data-dir", name, "--addresses-file", file,
		"--min-free-disk", "-1", "--wal-file-size", "1048576", "--offsets-topic-partitions", "1", "--group-initial-rebalance-delay", "1ms"}
	p := s.Spawn(name, slices.Concat(s.enter, command, flags)...)
	s.servers = append(s.servers, p)
	expect.NoError(s.t, p.Await(s.t.Context(), testwait.Wait{Limit: timeout}, func() (err error) {
		addresses, err = os.ReadFile(file)
		return err
	}))
	return addresses
}

// run runs a line of bash, and returns its standard output and exit code.
func (s *sandbox) run(line string, args ...string) (string, int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	command := slices.Concat(s.enter, []string{s.find("bash"), "--norc", "-o", "pipefail", "-c", line}, args)
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = s.Dir
	cmd.Env = s.Env
	cmd.Stderr = &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.Output()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		s.t.Fatalf("%s does not run to its end with %s: %v\n%s", line, s.version.binary, err, &stderr)
	}
	if err != nil {
		s.t.Logf("%s with %s: %v: %.300s", line, s.version.binary, err, oneLine(stderr.String()))
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// awaitMirrors waits until the mirrors know their lag, on which their status depends.
func (s *sandbox) awaitMirrors() {
	testwait.Wait{Limit: timeout, Costly: true}.For(s.t, "the mirrors' lag", func() error {
		if out, _ := s.run("curl -s http://127.0.0.1:8080/mirrors"); strings.Contains(out, `"lag": null`) {
			return errors.New(out)
		}
		return nil
	})
}

// close ends the clusters, and frees their disk space.
func (s *sandbox) close() {
	for _, p := range s.servers {
		p.MustKill()
		expect.NoError(s.t, os.RemoveAll(filepath.Join(s.Dir, p.Name)))
	}
}
