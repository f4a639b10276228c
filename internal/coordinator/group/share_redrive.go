package group

import "github.com/twmb/franz-go/pkg/kerr"

// redrive passes a request for one partition to its leader. The group may have members, and keeps its epoch,
// so they keep their locks.
func (r shareRequests) redrive(c call, req ShareOffsets) {
	s, f := r.find(req.Group)
	if f != nil {
		r.m.reply(c.waiter, offsetsResponse(nil, f))
		return
	}
	accepted := s.accept(c)
	r.m.fx.Tasks = append(r.m.fx.Tasks, s.ledger.task(req.Partitions, true, func() {
		if p := req.Partitions[0]; p.Result.Mirrored && p.Result.State != nil && !s.ledger.own(p.TopicID) {
			f = fail(kerr.PolicyViolation, "A mirror sets the group's offsets in topic %s: redrive in the source cluster, or promote the topic first.", p.Topic)
		}
		accepted.finish(offsetsResponse(req.Partitions, f))
	}))
}
