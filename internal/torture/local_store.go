package torture

import (
	"context"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const storeFlag = "--tiered-storage"

// Store implements Site.
func (l *local) Store() *Store { return l.store }

func (l *local) storePath() string { return filepath.Join(l.cfg.Dir, "store") }

// createStore gives the cluster tiered storage.
func (l *local) createStore(ctx context.Context) (err error) {
	if l.cfg.Program == "" {
		l.store, l.objects, err = NewStore(vfs.OS, l.storePath())
		return err
	}
	l.store, err = newLinkedStore(l.storePath())
	return err
}
