package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// stage is how far a node is secured.
type stage int

const (
	unsecured stage = iota
	permissive
	enforcing
)

const (
	// loadUser is no superuser. It has ACLs for the topics, groups and transactional ids that begin with loadPrefix.
	loadUser   = "torture"
	loadPrefix = "torture-"

	commandTimeout = 3 * time.Minute
	// firstStartTimeout is how long a node may take to become ready, or to give out a join token.
	firstStartTimeout = 30 * time.Second
)

// clientDir has a user's client settings. It is outside of the nodes' directories, which faults harm.
func (l *local) clientDir(user string) string { return filepath.Join(l.cfg.Dir, "client-"+user) }

func (l *local) profile(user string) (profile.Profile, error) {
	return profile.Read(filepath.Join(l.clientDir(user), profile.FileName))
}

// securityFlags are those of a node's next start. The first secured node creates the CA. Any other
// without a certificate, as after a wipe, gets a join token.
func (l *local) securityFlags(m *member) ([]string, error) {
	if m.stage == unsecured {
		return nil, nil
	}
	flags := []string{"--secure"}
	if m.stage == permissive {
		flags = append(flags, "--allow-plaintext", "--acl-report-only")
	}
	if enroll.DirOf(m.dir).Enrolled() {
		return flags, nil
	}
	if !slices.ContainsFunc(l.nodes, func(other *member) bool { return other != m && other.stage != unsecured }) {
		return append(flags, "--bootstrap", "--client-dir", l.clientDir(enroll.Admin)), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), firstStartTimeout)
	defer cancel()
	err := errors.New("no secured node runs")
	for ok := true; ok; ok = wait(ctx, pause) {
		for _, via := range l.nodes {
			if via == m || via.stage == unsecured || via.runs == nil || via.paused {
				continue
			}
			var token string
			if token, err = l.command(ctx, "security", "join-token", "--http", via.web); err == nil {
				return append(flags, "--join", via.web, "--join-token", strings.TrimSpace(token)), nil
			}
		}
	}
	return nil, err
}

// awaitBootstrap waits until the first secured node has written the administrator's settings.
func (l *local) awaitBootstrap(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, firstStartTimeout)
	defer cancel()
	for {
		_, err := os.Stat(filepath.Join(l.clientDir(enroll.Admin), enroll.TokenFile))
		if err == nil {
			return nil
		}
		if ended := m.runs.ended(); ended != nil || !wait(ctx, pause) {
			return fmt.Errorf("%s has not secured the cluster: %w", m, errors.Join(err, ended))
		}
	}
}

// createUser creates loadUser with its ACLs and its client settings.
func (l *local) createUser(ctx context.Context) error {
	allow := []string{"acl", "create", "--allow", "User:" + loadUser, "--prefixed"}
	for _, args := range [][]string{
		{"user", "create", loadUser, "--client-dir", l.clientDir(loadUser)},
		slices.Concat(allow, []string{"--topic", loadPrefix, "--operation", "read,write,create,delete"}),
		slices.Concat(allow, []string{"--topic", deadLetterPrefix + loadPrefix, "--operation", "read,write,create"}),
		slices.Concat(allow, []string{"--group", loadPrefix, "--operation", "read,alter-configs"}),
		slices.Concat(allow, []string{"--transactional-id", loadPrefix, "--operation", "write"}),
	} {
		if _, err := l.command(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// adminEnv names the administrator's profile, and the current nodes: the one in the profile may be gone.
func (l *local) adminEnv() []string {
	return []string{
		"RAFTSMAN_PROFILE_FILE=" + filepath.Join(l.clientDir(enroll.Admin), profile.FileName),
		"RAFTSMAN_BROKERS=" + strings.Join(l.brokers(), ","),
		"RAFTSMAN_HTTP=" + strings.Join(l.http(), ","),
	}
}

// command runs raftsman as the administrator, and returns what it prints.
func (l *local) command(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, l.cfg.Program, args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "RAFTSMAN_") }),
		l.adminEnv()...)
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("raftsman %s: %w: %.500s", strings.Join(args, " "), err, bytes.TrimSpace(complaint.Bytes()))
	}
	return string(out), nil
}
