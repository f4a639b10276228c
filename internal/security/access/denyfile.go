package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// The deny file revokes access while etcd is down. It has one principal on each line, and
// comments that begin with "#".

const denyFilePoll = time.Second

// Bans reports whether a principal is in the deny file.
func (g *Gate) Bans(principal string) bool {
	if g == nil {
		return false
	}
	_, found := slices.BinarySearch(*g.denied.Load(), principal)
	return found
}

// Denied returns the principals in the deny file, sorted. The slice must not be changed.
func (g *Gate) Denied() []string { return *g.denied.Load() }

// Ban adds principals to the deny file, and refuses them from now on.
func (g *Gate) Ban(principals []string) error {
	if len(principals) == 0 {
		return nil
	}
	if err := AddToDenyFile(g.opts.DenyFile, principals); err != nil {
		return fmt.Errorf("add %q to the deny file: %w", principals, err)
	}
	return g.readDenyFile()
}

// AddToDenyFile durably appends the principals that a deny file lacks.
func AddToDenyFile(name string, principals []string) error {
	text, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	present := parseDenyFile(text)
	missing := slices.DeleteFunc(slices.Clone(principals), func(p string) bool { return slices.Contains(present, p) })
	if len(missing) == 0 {
		return nil
	}
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	old, statErr := os.Lstat(name)
	if statErr == nil && !old.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file, or links to a missing one: create that file", name)
	}
	if err := pki.WriteFile(name, fmt.Appendln(textio.Lenient(text), strings.Join(missing, "\n"))); err != nil || statErr != nil {
		return err
	}
	return os.Chmod(name, old.Mode().Perm())
}

// bannedSinceLogin ends a login that made no request while its principal was in the deny file.
func (g *Gate) bannedSinceLogin(c *auth.Caller) bool {
	at, found := g.deniedAt.Load(c.Principal)
	return found && c.Since != 0 && at.(clockRun).endedAfter(c.Since, g.opts.Now())
}

// A clockRun is a span in which the time of day has not jumped. A ban is the end of one.
type clockRun struct {
	first, last int64     // Unix ms
	seen        time.Time // the monotonic reading at last
}

// clockSlack is how far the clocks of two nodes may differ without counting as wrong.
const clockSlack = 5 * time.Second

// extend continues the run until now, or begins another.
func (r *clockRun) extend(now time.Time) {
	if r.seen.IsZero() {
		r.first = now.UnixMilli()
	} else if before := now.Add(-time.Since(r.seen)); before.Sub(time.UnixMilli(r.last)).Abs() > clockSlack {
		r.first = before.UnixMilli()
	}
	r.last, r.seen = now.UnixMilli(), time.Now()
}

// endedAfter reports whether the run may have ended after a login at a time in Unix ms. If the clock was
// set back since, later logins have earlier times too. Those within the run cannot be told from its own.
func (r clockRun) endedAfter(login int64, now time.Time) bool {
	corrected, slack := now.Add(-time.Since(r.seen)).UnixMilli(), clockSlack.Milliseconds()
	later := corrected <= login && login < min(r.first-slack, now.UnixMilli()+slack)
	return login < r.last && !later
}

// Run follows the deny file until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	tick := time.NewTicker(denyFilePoll)
	defer tick.Stop()
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		jobs.DenyFile.Begin(g.opts.Board, nil)
		err := g.readDenyFile()
		if err != nil && !failed {
			g.opts.Logger.Error("cannot read the deny file; keeping its previous content", "err", err)
		}
		jobs.DenyFile.Note(g.opts.Board, nil, err)
		failed = err != nil
	}
}

func (g *Gate) readDenyFile() error {
	g.reading.Lock()
	defer g.reading.Unlock()
	g.clock.extend(g.opts.Now())
	old := *cmp.Or(g.denied.Load(), new([]string))
	principals, err := loadDenyFile(g.opts.DenyFile, old)
	g.denied.Store(&principals)
	if slices.Equal(old, principals) {
		return err
	}
	g.opts.Logger.Warn("the deny file has changed", "file", g.opts.DenyFile, "principals", principals)
	var added []string
	for _, principal := range principals {
		if _, found := slices.BinarySearch(old, principal); !found {
			added = append(added, principal)
			g.clock.extend(g.opts.Now()) // logins went on while the file was read
			g.deniedAt.Store(principal, g.clock)
		}
	}
	if g.opts.OnDeny != nil {
		g.opts.OnDeny(added)
	}
	return err
}

// CheckDenyFile returns the error with which a node would refuse to start.
func CheckDenyFile(name string) error {
	_, err := loadDenyFile(name, nil)
	return err
}

// loadDenyFile returns the principals in order. The file need not exist. With an error it returns the
// old principals and the readable ones, so that a faulty file neither lifts nor delays a ban.
func loadDenyFile(name string, old []string) ([]string, error) {
	text, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return old, fmt.Errorf("read the deny file: %w", err)
	}
	principals := parseDenyFile(text)
	readable := slices.DeleteFunc(slices.Clone(principals), func(p string) bool { return !utf8.ValidString(p) || strings.ContainsRune(p, 0) })
	if len(readable) == len(principals) {
		return principals, nil
	}
	_, err = textio.Decode(text)
	principals = append(readable, old...)
	slices.Sort(principals)
	return slices.Compact(principals), fmt.Errorf("read the deny file %s: %w", name, err)
}

// parseDenyFile takes a name without a type for a user: in an emergency no line may be ignored.
func parseDenyFile(text []byte) (principals []string) {
	for line := range strings.Lines(string(textio.Lenient(text))) {
		line, _, _ = strings.Cut(" "+strings.ReplaceAll(line, "\t", " "), " #")
		if line = strings.TrimSpace(line); line != "" {
			principals = append(principals, principalOf(line))
		}
	}
	slices.Sort(principals)
	return principals
}

// principalOf allows for user names with a colon, such as system:serviceaccount:shop:orders.
func principalOf(line string) string {
	kind, name, typed := strings.Cut(line, ":")
	for _, known := range []string{"User", "Node", "Gateway"} {
		if typed && strings.EqualFold(strings.TrimSpace(kind), known) {
			return known + ":" + strings.TrimSpace(name)
		}
	}
	return auth.UserPrefix + line
}
