package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/textio"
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
		err := g.readDenyFile()
		if err != nil && !failed {
			g.opts.Logger.Error("cannot read the deny file; keeping its previous content", "err", err)
		}
		failed = err != nil
	}
}

func (g *Gate) readDenyFile() error {
	text, err := os.ReadFile(g.opts.DenyFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the deny file: %w", err)
	}
	principals := parseDenyFile(text)
	if old := g.denied.Swap(&principals); old == nil && len(principals) > 0 || old != nil && !slices.Equal(*old, principals) {
		g.opts.Logger.Warn("the deny file has changed", "file", g.opts.DenyFile, "principals", principals)
	}
	return nil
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
