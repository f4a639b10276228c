//go:build compat

package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// step is one case: a line of bash, or a key of actions.
type step struct {
	line    string
	fails   bool // some release ends it with an exit code or an HTTP error
	example bool // comes from the release's help or manual
}

// readScript returns the cases of testdata/NAME.txt that apply to a release.
func readScript(t *testing.T, name string, release *version) (steps []step) {
	text, err := os.ReadFile("testdata/" + name + ".txt")
	all, listErr := versions()
	if err := errors.Join(err, listErr); err != nil {
		t.Fatal(err)
	}
	applies := true
	for _, line := range commandLines(string(text)) {
		if commit, ok := strings.CutPrefix(line, "@since "); ok {
			first := slices.IndexFunc(all, func(v *version) bool { return v.name == commit })
			if first < 0 {
				t.Fatalf("%s.txt: %s is not in releases.txt", name, commit)
			}
			applies = slices.Index(all, release) >= first
		} else if applies {
			line, fails := strings.CutPrefix(line, "! ")
			steps = append(steps, step{line: line, fails: fails})
		}
	}
	return steps
}

// object is a decoded JSON object.
type object = map[string]any

// result is what one case did.
type result struct {
	observed object // is compared: exit, status, out, text, stored and etcd
	failed   bool
	stderr   string
	took     time.Duration
}

// play starts the cluster, runs the steps and stops it. After an error it returns the
// results so far.
func (c *cluster) play(ctx context.Context, steps []step) (results []result, err error) {
	defer c.close()
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	if err := errors.Join(c.awaitStatus(ctx), c.checkIdentity(ctx)); err != nil {
		return nil, err
	}
	for _, s := range steps {
		began := time.Now()
		r, err := c.runCase(ctx, s.line)
		if err != nil {
			return results, fmt.Errorf("%s: %w", s.line, err)
		}
		r.took = time.Since(began)
		results = append(results, r)
	}
	return results, nil
}

var (
	// readsStatus matches the cases that depend on what nodes publish with a delay.
	readsStatus = regexp.MustCompile(`(?i)health|status|node|shard|raftsman partition|/partition|topic describe|DescribeTopic|verify|transfer|move|^@`)
	// readsFollowers matches the cases that may read any replica.
	readsFollowers = regexp.MustCompile(`RecordService/(Fetch|Consume)|/api/dashboard/|^@`)
	// printsData matches the cases whose text is compared. The wording of tables may change.
	printsData    = regexp.MustCompile(`raftsman consume [^|]*$|\| (jq|grep|sort)[^|]*$`)
	writesRecords = regexp.MustCompile(`(?i)produce|restore|^@`)
	httpStatus    = regexp.MustCompile(`(?m)^HTTP status (\d+) ?([^;\n]*)`)
)

func (c *cluster) runCase(ctx context.Context, line string) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if readsStatus.MatchString(line) {
		if err := c.awaitStatus(ctx); err != nil {
			return r, err
		}
	}
	if readsFollowers.MatchString(line) {
		if err := c.awaitFollowers(ctx); err != nil {
			return r, err
		}
	}
	if action, ok := actions[line]; ok {
		r.observed = object{}
		err = action(c, ctx, r.observed)
	} else {
		r, err = c.shell(ctx, line)
	}
	if err != nil {
		return r, err
	}
	changes, err := c.etcdChanges(ctx)
	r.observed["etcd"], r.observed["stored"] = changes, []any{}
	if err == nil && !c.secured && (len(changes) > 0 || writesRecords.MatchString(line)) {
		r.observed["stored"], err = c.newRecords(ctx)
	}
	return r, err
}

func (c *cluster) shell(ctx context.Context, line string) (result, error) {
	var stdout, stderr bytes.Buffer
	cmd := newProcess(ctx, "bash", slices.Concat(c.env, shortLived), "--norc", "-o", "pipefail", "-c", c.expand(line))
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr.Setpgid = c.Dir, &stdout, &stderr, true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	if ctx.Err() != nil || err != nil && !errors.As(err, new(*exec.ExitError)) || strings.Contains(stderr.String(), "command not found") {
		return result{}, fmt.Errorf("did not run to its end (%v): %s", errors.Join(err, ctx.Err()), &stderr)
	}
	r := result{observed: object{"exit": float64(cmd.ProcessState.ExitCode())}, failed: err != nil, stderr: stderr.String()}
	if match := httpStatus.FindStringSubmatch(r.stderr); match != nil {
		r.observed["status"], r.observed["content-type"], r.failed = match[1], match[2], r.failed || match[1] >= "400"
	}
	if out, ok := c.decode(stdout.String()); ok {
		r.observed["out"] = out
	} else if printsData.MatchString(line) {
		r.observed["text"] = escape(c.normalize(stdout.String()))
	}
	return r, nil
}

// decode returns the JSON value in text, or a list if there are several. If text is not
// JSON, it returns the text and false.
func (c *cluster) decode(text string) (any, bool) {
	var values []any
	for decoder := json.NewDecoder(strings.NewReader(c.normalize(text))); ; {
		var v any
		switch err := decoder.Decode(&v); {
		case err == nil:
			values = append(values, v)
		case !errors.Is(err, io.EOF) || len(values) == 0:
			return text, false
		case len(values) == 1:
			return values[0], true
		default:
			return values, true
		}
	}
}

var (
	timestamp   = regexp.MustCompile(`20\d\d-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)
	generatedID = regexp.MustCompile(`\b([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}|\d{8}T\d{6}(\.\d+)?Z)\b|\b(-)[0-9a-f]{8,12}\b`)
)

// normalize replaces this run's addresses, directory, times and random IDs with placeholders.
func (c *cluster) normalize(text string) string {
	for name, addr := range c.addrs {
		text = strings.ReplaceAll(text, addr, "{"+name+"}")
	}
	text = timestamp.ReplaceAllStringFunc(strings.ReplaceAll(text, c.Dir, "{dir}"), func(s string) string {
		if at, err := time.Parse(time.RFC3339, s); err == nil && at.After(c.began.Add(-time.Second)) && at.Before(time.Now().Add(time.Second)) {
			return "{now}"
		}
		return s
	})
	return generatedID.ReplaceAllString(text, "${4}{id}")
}

// escape makes any bytes printable without losing one.
func escape(s string) string {
	s = strconv.QuoteToASCII(s)
	return s[1 : len(s)-1]
}
