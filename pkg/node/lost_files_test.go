package node

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestLogThatMissesAFileDoesNotBlameTheDisk(t *testing.T) {
	for cause, lost := range map[error]bool{fs.ErrNotExist: true, syscall.EIO: false} {
		var n Node
		n.fatal = make(chan error, 1)
		n.logFailed(cause)
		if err := <-n.fatal; errors.Is(err, vfs.ErrLost) != lost || !errors.Is(err, cause) {
			t.Errorf("%v ends the node with %v", cause, err)
		}
	}
}
