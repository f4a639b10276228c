package shareddir

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const watchEvery = 5 * time.Second

// ErrNeededElsewhere says that a process should start again, to take another subdirectory.
var ErrNeededElsewhere = errors.New("this node is decommissioned, and nobody runs a node that holds replicas: start this process again, and it runs that one")

// Watch looks for nodes with replicas that no process runs, and warns of those that stay so for two
// looks. Compose chooses which containers a smaller service loses, and may leave a decommissioned
// node running in place of one of those: then Watch returns ErrNeededElsewhere. Otherwise it
// returns nil when ctx ends.
func (c *Claim) Watch(ctx context.Context, log *slog.Logger) error {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	var previous, reported []int32
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		stopped, own, err := c.look(ctx)
		if err != nil {
			log.Debug("cannot look at the other data directories", "dir", c.dir.Path, "err", err)
			continue
		}
		lasting := len(stopped) > 0 && slices.Equal(stopped, previous)
		previous = stopped
		switch {
		case !lasting:
			reported = nil
		case own == retired:
			return ErrNeededElsewhere
		case !slices.Equal(stopped, reported):
			reported = stopped
			log.Warn("nobody runs some nodes that hold replicas", "nodes", stopped, "dir", c.dir.Path,
				"do", "start one more process for each; with docker-compose.yml, raise WORKERS in .env and run docker-compose up -d")
		}
	}
}

// look returns the nodes with replicas whose subdirectories are free, and the need of this one.
func (c *Claim) look(ctx context.Context) (stopped []int32, own need, err error) {
	all, err := c.dir.list()
	if err != nil {
		return nil, 0, err
	}
	free, err := c.dir.free(ctx, all)
	if err != nil || len(free) == 0 {
		return nil, 0, err
	}
	view, err := cluster.SavedView(c.dir.FS, c.Path)
	if err != nil {
		return nil, 0, err
	}
	needOf := needs(all, view)
	for _, s := range free {
		if needOf[s.path] == withReplicas {
			stopped = append(stopped, s.node)
		}
	}
	own, listed := needOf[c.Path]
	if !listed {
		own = unused
	}
	return stopped, own, nil
}

// free returns those of all that no process has.
func (d Dir) free(ctx context.Context, all []subdirectory) ([]subdirectory, error) {
	choice, err := d.lockChoice(ctx)
	if err != nil {
		return nil, err
	}
	defer choice.Close()
	var free []subdirectory
	for _, s := range all {
		claim, err := d.try(s.path)
		if errors.Is(err, vfs.ErrLocked) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if err := claim.Close(); err != nil {
			return nil, err
		}
		free = append(free, s)
	}
	return free, nil
}
