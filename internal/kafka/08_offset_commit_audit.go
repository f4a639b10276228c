package kafka

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// mayBeReset reports whether a commit comes from outside the group, as an administrator's reset does.
func mayBeReset(req *kmsg.OffsetCommitRequest) bool { return req.Generation < 0 }

// auditOffsetCommit records the offsets that were stored. The response is in the order of the request.
func auditOffsetCommit(x *exchange, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	group := auth.Group(req.Group)
	first := true
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			if first && x.conn.commits.continues(req.Group, x.started) {
				x.conn.srv.opts.Gate.ChangedRoutinely(x.caller, x.api.name, group)
				return
			}
			first = false
			x.auditf(group, 0, "%s/%d=%d", t.Topic, p.Partition, req.Topics[i].Partitions[j].Offset)
		}
	}
}

// commitSeriesGap is the longest pause within a commitSeries.
const commitSeriesGap = 10 * time.Minute

// commitSeries recognises a consumer that assigns its own partitions. Its commits look like
// resets, but it keeps sending them for one group on one connection.
type commitSeries struct {
	mu    sync.Mutex
	group string
	last  time.Time
}

// continues notes a commit, and reports whether it follows another one.
func (s *commitSeries) continues(group string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	follows := s.group == group && now.Sub(s.last) < commitSeriesGap
	s.group = group
	s.last = now
	return follows
}
