package check

import (
	"time"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// watch is an open history.Serve.
type watch struct {
	op           *pending
	acknowledged int64 // when its client last got an acknowledgement, or when it began
}

// served judges the time since a watched client's last acknowledgement, and starts it anew.
func (c *Checker) served(client string, e history.Event) {
	w := c.watches[client]
	if w == nil {
		return
	}
	if gap, bound := time.Duration(e.T-w.acknowledged), time.Duration(w.op.Millis)*time.Millisecond; gap > bound {
		c.violate("unavailable", w.op, e.T, -1, "no record was acknowledged for %s, though a connected majority had working disks; the bound is %s: %s",
			gap.Round(time.Millisecond), bound, e.Text)
	}
	w.acknowledged = e.T
}
