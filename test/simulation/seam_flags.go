//go:build simulation

package simulation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/node"
)

const flagSeam = "flag"

// deletingFlags give each flag that decides about data the value that deletes most.
var deletingFlags = map[string]func(*cluster, *node.Config) error{
	"offsets-retention": func(_ *cluster, cfg *node.Config) error {
		cfg.Groups.OffsetsRetention, cfg.Groups.OffsetsRetentionCheck = time.Second, time.Second
		return nil
	},
	"tiered-storage": (*cluster).useCopyOfStore,
}

func (c *cluster) useCopyOfStore(cfg *node.Config) error {
	ctx, fsys := context.Background(), vfs.NewMem()
	cfg.ObjectStore = objstore.Dir(fsys, "/copy")
	return errors.Join(fsys.MkdirAll("/copy"), c.store.Objects.List(ctx, "", func(name string, bytes int64) error {
		if data, err := c.store.Objects.Get(ctx, name, bytes); err == nil { // otherwise it was deleted meanwhile
			return cfg.ObjectStore.Put(ctx, name, data)
		}
		return nil
	}))
}

func flagFaults() []fault {
	faults := combine(flagSeam, []string{""}, slices.Sorted(maps.Keys(deletingFlags)), effect{"differs", errors.New("differs")})
	for i := range faults {
		faults[i].fromStart = true
	}
	return faults
}

func (m *member) passFlags(cfg *node.Config) (err error) {
	for _, name := range slices.Sorted(maps.Keys(deletingFlags)) {
		if m.hit(operation{flagSeam, "", name}) != nil {
			err = deletingFlags[name](m.c, cfg)
		}
	}
	return err
}
