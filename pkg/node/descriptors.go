package node

import (
	"log/slog"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/bootstrap/resources"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// descriptors are the files and connections that this process may have open, shared
// out: half for clients, so that however many come the log can begin a new file.
type descriptors int

func openDescriptors() descriptors { return descriptors(resources.OpenFiles()) }

// clients is how many connections the Kafka server takes, at most its default.
func (d descriptors) clients() int { return min(max(int(d)/2, 1), 10_000) }

// web is how many connections the HTTP server takes.
func (d descriptors) web() int { return min(max(int(d)/16, 16), 10_000) }

func (d descriptors) segments(o *seglog.WriterOptions) {
	o.OpenFiles = min(max(int(d)/8, 8), 512)
	o.WriteFiles = min(max(int(d)/8, 8), 1<<16) // with two each
}

// fileWatch reports a call to the file system that has not returned.
type fileWatch struct {
	files *vfs.Counted
	log   *slog.Logger
	told  time.Time // when a shortage was last logged
}

// problems is for jobs.Board.Watch, which calls it from one goroutine.
func (w *fileWatch) problems() []jobs.Problem {
	hangs := w.files.Waiting()
	if err := w.files.Shortage(); err != nil {
		if time.Since(w.told) >= time.Minute {
			w.told = time.Now()
			w.log.Warn("file operations wait for the operating system", "do", vfs.Remedy(err), "err", err)
		}
		return []jobs.Problem{{Kind: *jobs.Shortage, Cause: err.Error(), Advice: vfs.Remedy(err)}}
	}
	if hangs {
		return []jobs.Problem{{Kind: *jobs.FileHangs, Cause: "a call to the file system has not returned"}}
	}
	return nil
}
