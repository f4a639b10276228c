package datadir

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

// WithRemedy adds to an error about files what to do.
func WithRemedy(err error) error {
	var (
		inWAL      *wal.DamageError
		inManifest *manifest.DamageError
		inSegment  *seglog.DamageError
		inFile     *vfs.DamageError
		foreign    *identity.MismatchError
	)
	switch remedy := vfs.Remedy(err); {
	case remedy != "":
		return fmt.Errorf("%w; %s", err, remedy)
	case errors.As(err, &inWAL), errors.As(err, &inManifest), errors.As(err, &inSegment), errors.As(err, &inFile):
		return fmt.Errorf("%w; nothing was cut off: keep a copy, see what is left with `raftsman debug`, check the disk, and start this node with an empty data directory to have it rebuilt from the others", err)
	case errors.As(err, &foreign):
		return fmt.Errorf("%w: give each node its own --data-dir, or put the file back where it belongs", err)
	}
	return err
}
