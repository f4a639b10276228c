package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

type verdict string

const (
	survived   verdict = "SURVIVED"
	killed     verdict = "killed"
	timedOut   verdict = "timed out"
	uncompiled verdict = "does not compile"
)

type result struct {
	Verdict verdict `json:"verdict"`
	By      string  `json:"by,omitempty"` // the failure, so that a reader can recognise a flaky test
}

const unmutatedTimeout = 30 * time.Minute

var (
	failure      = regexp.MustCompile(`(?m)^(--- FAIL: \S+|panic: .{0,80}|fatal error: .{0,80})`)
	compileError = regexp.MustCompile(`(?m)^\S+\.go:\d+:\d+: `)
	overlayFlag  = regexp.MustCompile(`-overlay=([^\s'"]+)`)
	summary      = regexp.MustCompile(`(?m)^(?:ok  |FAIL)\t\S+\t([\d.]+s)`)
)

// A tester runs the tests of packages, which it knows by their directories.
type tester struct {
	opts    options
	also    []string
	journal journal
	limits  map[string]time.Duration // of the packages whose unmutated tests have passed
}

func newTester(o options) (t *tester, err error) {
	t = &tester{opts: o, limits: map[string]time.Duration{}}
	if t.also, err = goList("{{.Dir}}", split(o.also)); err == nil {
		t.journal, err = openJournal(o.journal)
	}
	return t, err
}

// judge runs the tests of the mutant's own package, and then the others until one fails.
func (t *tester) judge(ctx context.Context, m mutant) (result, error) {
	own := filepath.Dir(m.file)
	r, err := t.try(ctx, own, m)
	for _, dir := range t.also {
		if err == nil && r.Verdict == survived && dir != own {
			r, err = t.try(ctx, dir, m)
		}
	}
	return r, err
}

func (t *tester) try(ctx context.Context, dir string, m mutant) (r result, err error) {
	key, err := journalKey(m, dir, fmt.Sprint(os.Getenv("GOFLAGS"), os.Getenv("RAFTSMAN_SEED"), t.opts.timeout, t.opts.memory))
	if known, ok := t.journal.results[key]; ok || err != nil {
		return known, err
	}
	limit, err := t.limit(ctx, dir)
	if err != nil {
		return r, err
	}
	switch out, err := t.goTest(ctx, dir, limit, &m); {
	case ctx.Err() != nil:
		return r, context.Cause(ctx)
	case err == nil:
		r.Verdict = survived
	case strings.Contains(out, "panic: test timed out") || strings.Contains(out, "*** Test killed"):
		r = result{timedOut, dir}
	case summary.MatchString(out):
		r = result{killed, dir + " " + failure.FindString(out)}
	case compileError.MatchString(out):
		r.Verdict = uncompiled
	default:
		return r, fmt.Errorf("the tests of %s did not run: %w\n%s", dir, err, out)
	}
	return r, t.journal.add(key, r)
}

// limit returns how long a package's tests may take. The first call checks that they pass unmutated.
func (t *tester) limit(ctx context.Context, dir string) (time.Duration, error) {
	if t.limits[dir] == 0 {
		out, err := t.goTest(ctx, dir, unmutatedTimeout, nil)
		if err != nil {
			return 0, cmp.Or(context.Cause(ctx), fmt.Errorf("the unmutated tests of %s fail; fix them first: %w\n%s", dir, err, out))
		}
		var took time.Duration
		if m := summary.FindStringSubmatch(out); m != nil {
			took, _ = time.ParseDuration(m[1])
		}
		t.limits[dir] = cmp.Or(t.opts.timeout, 30*time.Second+4*took)
	}
	return t.limits[dir], nil
}

// goTest runs a package's tests, with m unless it is nil. The limit excludes compiling. It removes the
// processes and temporary files that a crashed test leaves.
func (t *tester) goTest(ctx context.Context, dir string, limit time.Duration, m *mutant) (string, error) {
	tmp, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(tmp)
	// Without a package argument, go test streams the output instead of keeping it in memory.
	args := []string{"test", "-failfast", "-vet=off", "-count=1", "-timeout=" + limit.String()}
	if t.opts.memory > 0 {
		args = append(args, fmt.Sprintf(`-exec=sh -c 'ulimit -d %d; exec "$@"' sh`, t.opts.memory<<20))
	}
	if m != nil {
		overlay, err := writeOverlay(tmp, *m)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay="+overlay)
	}
	var out tail
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &out
	cmd.Env, cmd.SysProcAttr, cmd.WaitDelay = append(cmd.Environ(), "TMPDIR="+tmp), &syscall.SysProcAttr{Setpgid: true}, time.Second
	if err := cmd.Start(); err != nil {
		return "", err
	}
	if err = cmd.Wait(); errors.Is(err, exec.ErrWaitDelay) {
		err = nil // the tests passed, and left a process behind
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // usually none is left
	return string(out), err
}

// writeOverlay adds a mutant to the overlay in GOFLAGS, if there is one. The go command takes only one.
func writeOverlay(dir string, m mutant) (string, error) {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	if given := overlayFlag.FindStringSubmatch(os.Getenv("GOFLAGS")); given != nil {
		text, err := os.ReadFile(given[1])
		if err = cmp.Or(err, json.Unmarshal(text, &overlay)); err != nil {
			return "", fmt.Errorf("the overlay in GOFLAGS: %w", err)
		}
	}
	source, path := filepath.Join(dir, "mutant.go"), filepath.Join(dir, "overlay.json")
	original, err := filepath.Abs(m.file)
	if err != nil {
		return "", err
	}
	overlay.Replace[original] = source
	text, err := json.Marshal(overlay)
	return path, errors.Join(err, os.WriteFile(source, m.apply(), 0o600), os.WriteFile(path, text, 0o600))
}

// tail keeps the last maxOutput bytes that are written to it.
type tail []byte

const maxOutput = 16 << 20

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(len(*t)-maxOutput, 0):]
	return len(p), nil
}
