package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/share"
)

// ShareOffsets describes, alters or deletes the start offsets of one share group, depending on the
// key of its Request. The response is a *ShareOffsetsResponse.
type ShareOffsets struct {
	kmsg.Request
	Group string
	// Partitions are distinct, and have their topics' names and ids. A deletion has one for each topic.
	Partitions   []SharePartition
	All          bool // describes all of the group's partitions instead
	Report       bool // the description has the leaders' reports
	AsksFinished bool // adds ShareResult.Finished to a description
}

// ShareOffsetsResponse is the outcome of ShareOffsets. It leaves out the partitions of a description
// or deletion in which the group has no state.
type ShareOffsetsResponse struct {
	kmsg.DescribeShareGroupOffsetsResponse
	ErrorCode    int16
	ErrorMessage *string
	Partitions   []SharePartition
}

// ArchivingResult refuses a reset or deletion while dead letters wait.
func ArchivingResult() ShareResult {
	return ShareResult{Code: kerr.PolicyViolation.Code, Message: share.ErrArchiving.Error()}
}

var errShareMembers = fail(kerr.NonEmptyGroup, "The share group has members: stop them first.")

// finish responds after the next flush.
func (c *shareCall) finish(resp kmsg.Response) { c.respond = func() kmsg.Response { return resp } }

func offsetsResponse(partitions []SharePartition, f *failure) kmsg.Response {
	if f != nil {
		return &ShareOffsetsResponse{ErrorCode: f.code.Code, ErrorMessage: &f.message}
	}
	return &ShareOffsetsResponse{Partitions: partitions}
}

func firstFailure(partitions []SharePartition) *failure {
	if i := slices.IndexFunc(partitions, func(p SharePartition) bool { return p.Result.Code != 0 }); i >= 0 {
		return partitions[i].failure()
	}
	return nil
}

func (r shareRequests) offsets(c call, req ShareOffsets) {
	s, f := r.find(req.Group)
	key := kmsg.Key(req.Key())
	if key == kmsg.AlterShareGroupOffsets {
		s, f = r.openEmpty(c.creator, req.Group, req.Partitions)
	}
	if f != nil {
		if key == kmsg.DescribeShareGroupOffsets && f.code == kerr.GroupIDNotFound {
			f = nil
		}
		r.m.reply(c.waiter, offsetsResponse(nil, f))
		return
	}
	switch accepted := s.accept(c); key {
	case kmsg.DescribeShareGroupOffsets:
		s.describeOffsets(accepted, req)
	case kmsg.AlterShareGroupOffsets:
		s.reset(req.Partitions, func() { accepted.finish(offsetsResponse(req.Partitions, nil)) })
	default:
		named := map[[16]byte]bool{}
		for _, p := range req.Partitions {
			named[p.TopicID] = true
		}
		partitions := slices.DeleteFunc(s.ledger.list(initializing, initialized, deleting), func(p SharePartition) bool { return !named[p.TopicID] })
		s.deleteState(accepted, partitions, func(f *failure) { accepted.finish(offsetsResponse(partitions, f)) })
	}
}

// openEmpty finds or creates a group whose start offsets may be set in some partitions.
func (r shareRequests) openEmpty(by budget.Creator, name string, partitions []SharePartition) (*shareGroup, *failure) {
	var topics []string
	for _, p := range partitions {
		if t := r.m.topics.byID[p.TopicID]; t == nil || p.Index < 0 || p.Index >= t.Partitions {
			return nil, fail(kerr.CoordinatorLoadInProgress, "The coordinator does not know partition %d of topic %s yet.", p.Index, p.Topic)
		}
		topics = append(topics, p.Topic)
	}
	s, f := r.open(by, name, sortedNames(topics), 0)
	if f == nil && len(s.members) > 0 {
		return nil, errShareMembers
	}
	return s, f
}

// reset follows openEmpty in the same event.
func (s *shareGroup) reset(partitions []SharePartition, done func()) {
	for i, p := range partitions {
		s.ledger.track(s.m.topics.byID[p.TopicID])
		s.ledger.claim(p.Topic)
		partitions[i].Op = share.Reset
	}
	s.ledger.command(partitions, true, done)
}

func (s *shareGroup) describeOffsets(c *shareCall, req ShareOffsets) {
	partitions := slices.DeleteFunc(req.Partitions, func(p SharePartition) bool { return s.ledger.slot(p).status == absent })
	if req.All {
		partitions = s.ledger.list(initializing, initialized)
	}
	for i := range partitions {
		partitions[i].Report = req.Report
		partitions[i].AsksFinished = req.AsksFinished
	}
	s.ledger.query(partitions, true, func() {
		for i, p := range partitions {
			// Without a code, because a backup or a mirror must not fail for a partition that has no state.
			if f := s.ledger.slot(p).refused; f != nil && p.Result.Code == 0 && !p.Result.Found {
				partitions[i].Result.Message = f.message
			}
		}
		c.finish(offsetsResponse(partitions, nil))
	})
}

// deleteState deletes nothing unless all partitions respond and have no dead letters waiting. In that
// case done gets no failure, and the partitions have their results.
func (s *shareGroup) deleteState(c *shareCall, partitions []SharePartition, done func(*failure)) {
	if len(s.members) > 0 {
		done(errShareMembers)
		return
	}
	s.ledger.query(partitions, true, func() {
		for i, p := range partitions {
			if partitions[i].Op = share.Delete; p.Result.Archiving {
				partitions[i].Result = ArchivingResult()
			}
		}
		switch f := firstFailure(partitions); {
		case !slices.Contains(s.calls, c):
		case len(s.members) > 0:
			done(errShareMembers)
		case f != nil:
			done(f)
		default:
			s.ledger.command(partitions, true, func() { done(nil) })
		}
	})
}

// deleting reports whether a DeleteGroups is under way.
func (s *shareGroup) deleting() bool { return s.awaits(kmsg.DeleteGroups) }

// awaits reports whether a request with the key waits for a task.
func (s *shareGroup) awaits(key kmsg.Key) bool {
	return slices.ContainsFunc(s.calls, func(c *shareCall) bool { return c.respond == nil && kmsg.Key(c.req.Key()) == key })
}

func (s *shareGroup) deleteGroup(c call) {
	if s.g.state == dead || s.deleting() {
		s.m.reply(c.waiter, s.deletionResponse(errDeleting))
		return
	}
	accepted, partitions := s.accept(c), s.ledger.list(initializing, initialized, deleting)
	s.deleteState(accepted, partitions, func(f *failure) {
		if f = cmp.Or(f, firstFailure(partitions)); f != nil {
			accepted.finish(s.deletionResponse(f))
		}
		accepted.buries = f == nil
	})
}

func (s *shareGroup) deletionResponse(f *failure) kmsg.Response {
	one := kmsg.DeleteGroupsResponseGroup{Group: s.g.name, ErrorCode: code(f.code), ErrorMessage: orNull(f.message)}
	return &kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{one}}
}

// buryIfDeleted completes a DeleteGroups. The outbox must not be busy.
func (s *shareGroup) buryIfDeleted() {
	i := slices.IndexFunc(s.calls, func(c *shareCall) bool { return c.buries })
	if i < 0 {
		return
	}
	w := s.calls[i].waiter
	s.calls = slices.Delete(s.calls, i, i+1)
	s.refuseCalls(errDeleting.code)
	s.m.bury(s.g, func(err *kerr.Error) { s.m.reply(w, s.deletionResponse(&failure{code: err})) })
}

// positions accepts a nil group.
func (s *shareGroup) positions() (all []Position) {
	if s == nil {
		return nil
	}
	subscribed := s.subscribed()
	for _, p := range s.ledger.list(initializing, initialized) {
		if !s.ledger.slot(p).fresh {
			all = append(all, Position{Group: s.g.name, Topic: p.Topic, Partition: p.Index, Subscribed: subscribed[p.Topic], Share: true, Replaceable: !s.ledger.own(p.TopicID)})
		}
	}
	return all
}
