package torture

import (
	"bytes"
	"context"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const storeFlag = "--tiered-storage"

// Store implements Site.
func (l *local) Store() *Store { return l.store }

func (l *local) storePath() string { return filepath.Join(l.cfg.Dir, "store") }

// createStore gives the cluster tiered storage, unless its program is a release without it.
func (l *local) createStore(ctx context.Context) (err error) {
	if l.cfg.Program == "" {
		l.store, l.objects, err = NewStore(vfs.OS, l.storePath())
		return err
	}
	help, err := l.Command(ctx, "serve", "--help")
	if bytes.Contains(help, []byte(storeFlag)) {
		l.store, err = newLinkedStore(l.storePath())
	}
	return err
}
