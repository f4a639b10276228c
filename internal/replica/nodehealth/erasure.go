package nodehealth

import (
	"math"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// lateErasure returns nil while the write-ahead log keeps its age limit.
func (m *Monitor) lateErasure() *health.LateErasure {
	o := m.Host.WALOverdue()
	if o.By == 0 {
		return nil
	}
	return &health.LateErasure{Seconds: int64(math.Ceil(o.By.Seconds())), Waiting: len(o.Waiting), Closed: len(o.Closed), Stalled: o.Stalled}
}
