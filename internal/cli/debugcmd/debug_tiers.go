package debugcmd

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// tierLines describes what a manifest records about tiered storage.
func tierLines(s *remote.State) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, "            "+fmt.Sprintf(format, args...)) }
	add("local start %d, remote end %d, %d bytes in store %s", s.Local, s.End(), s.Bytes(), output.OrDash(s.Store))
	for _, run := range s.Runs {
		add("remote segments listed in %s  %d bytes, last offset %d, newest %s", run.Newest.Index(), run.Bytes, run.Next-1, output.OrDash(millis(run.MaxTimestamp)))
	}
	if s.Discarded {
		add("tiering was disabled, and the remote segments are being deleted")
	}
	if s.Pending.ID != 0 {
		add("upload of %s has begun", s.Pending.Log())
	}
	for _, a := range s.Abandoned {
		add("upload of %s was abandoned %s", a.Log(), millis(a.Since))
	}
	return lines
}
