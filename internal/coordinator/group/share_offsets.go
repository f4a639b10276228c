package group

import (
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

func offsetsResponse(partitions []SharePartition, f *failure) kmsg.Response {
	if f != nil {
		return &ShareOffsetsResponse{ErrorCode: f.code.Code, ErrorMessage: &f.message}
	}
	return &ShareOffsetsResponse{Partitions: partitions}
}

// firstFailure returns that of the first partition whose result is an error, or nil.
func firstFailure(partitions []SharePartition) *failure {
	if i := slices.IndexFunc(partitions, func(p SharePartition) bool { return p.Result.Code != 0 }); i >= 0 {
		return partitions[i].failure()
	}
	return nil
}

// topicNamesOf returns the topic of each partition, in order and with repetitions.
func topicNamesOf(partitions []SharePartition) []string {
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = p.Topic
	}
	return names
}

// offsets serves ShareOffsets. Only a reset creates a missing group.
func (r shareRequests) offsets(c call, req ShareOffsets) {
	key := kmsg.Key(req.Key())
	if key != kmsg.DescribeShareGroupOffsets && r.m.refuseIfSealed(c, topicNamesOf(req.Partitions)) {
		return
	}
	isRedrive := len(req.Partitions) == 1 && req.Partitions[0].Op == share.Redrive
	g, f := r.find(req.Group)
	if key == kmsg.AlterShareGroupOffsets && !isRedrive {
		g, f = r.openForReset(c.creator, req.Group, req.Partitions)
	}
	if f != nil {
		if key == kmsg.DescribeShareGroupOffsets && !isRedrive && f.code == kerr.GroupIDNotFound {
			f = nil // as in Kafka, such a group has no offsets
		}
		r.m.reply(c.waiter, offsetsResponse(nil, f))
		return
	}
	switch accepted := g.accept(c); {
	case isRedrive:
		g.redrive(accepted, req.Partitions)
	case key == kmsg.DescribeShareGroupOffsets:
		g.describeOffsets(accepted, req)
	case key == kmsg.AlterShareGroupOffsets:
		g.resetOffsets(accepted, req.Partitions)
	default:
		g.deleteOffsets(accepted, req.Partitions)
	}
}

// openForReset finds or creates a group whose start offsets may be set in some partitions. Those must
// exist, and the group must have no members.
func (r shareRequests) openForReset(by budget.Creator, name string, partitions []SharePartition) (*shareGroup, *failure) {
	for _, p := range partitions {
		if !r.m.topics.byID[p.TopicID].hasPartition(p.Index) {
			return nil, fail(kerr.CoordinatorLoadInProgress, "The coordinator does not know partition %d of topic %s yet.", p.Index, p.Topic)
		}
	}
	g, f := r.open(by, name, sortedNames(topicNamesOf(partitions)), 0)
	if f == nil && len(g.members) > 0 {
		return nil, errShareMembers
	}
	return g, f
}

// resetOffsets sends each partition its new start offset. openForReset must have accepted them in the same event.
func (g *shareGroup) resetOffsets(c *shareCall, partitions []SharePartition) {
	for i, p := range partitions {
		g.ledger.track(g.m.topics.byID[p.TopicID])
		g.ledger.claim(p.Topic)
		partitions[i].Op = share.Reset
	}
	g.ledger.command(partitions, true, func() { c.finish(offsetsResponse(partitions, nil)) })
}

// describeOffsets queries the requested partitions in which the group may have state.
func (g *shareGroup) describeOffsets(c *shareCall, req ShareOffsets) {
	partitions := slices.DeleteFunc(req.Partitions, func(p SharePartition) bool { return g.ledger.slot(p).status == absent })
	if req.All {
		partitions = g.ledger.list(initializing, initialized)
	}
	for i := range partitions {
		partitions[i].Report = req.Report
		partitions[i].AsksFinished = req.AsksFinished
	}
	g.ledger.query(partitions, true, func() {
		for i, p := range partitions {
			// A partition that has refused the group says why. It gets no error code, because a backup
			// or a mirror must not fail for a partition that has no state.
			if refused := g.ledger.slot(p).refused; refused != nil && p.Result.hasNoState() {
				partitions[i].Result.Message = refused.message
			}
		}
		c.finish(offsetsResponse(partitions, nil))
	})
}

// deleteOffsets deletes the group's state in all partitions of the requested partitions' topics.
func (g *shareGroup) deleteOffsets(c *shareCall, requested []SharePartition) {
	topics := make(map[[16]byte]bool)
	for _, p := range requested {
		topics[p.TopicID] = true
	}
	partitions := g.ledger.list(initializing, initialized, deleting)
	partitions = slices.DeleteFunc(partitions, func(p SharePartition) bool { return !topics[p.TopicID] })
	g.deleteState(c, partitions, func(f *failure) { c.finish(offsetsResponse(partitions, f)) })
}

// deleteState deletes the group's state in some partitions, and calls done(nil) when each has its result.
// It deletes nothing, and passes the reason to done, if the group has members, or if a first query shows
// that a partition does not respond or has dead letters waiting.
func (g *shareGroup) deleteState(c *shareCall, partitions []SharePartition, done func(*failure)) {
	if len(g.members) > 0 {
		done(errShareMembers)
		return
	}
	g.ledger.query(partitions, true, func() {
		for i, p := range partitions {
			partitions[i].Op = share.Delete
			if p.Result.Archiving {
				partitions[i].Result = ArchivingResult()
			}
		}
		switch f := firstFailure(partitions); {
		case !slices.Contains(g.calls, c): // the request was refused meanwhile
		case len(g.members) > 0:
			done(errShareMembers)
		case f != nil:
			done(f)
		default:
			g.ledger.command(partitions, true, func() { done(nil) })
		}
	})
}

// delete starts a DeleteGroups by deleting the group's state in all partitions. If one of them fails, the request
// gets that error. Otherwise it is marked, and completeDeletion erases the group and responds.
func (g *shareGroup) delete(c call) {
	if g.m.refuseIfSealed(c, topicNamesOf(g.ledger.list(initializing, initialized))) {
		return
	}
	if g.state == dead || g.awaitsTask(kmsg.DeleteGroups) {
		g.m.reply(c.waiter, deletionResponse(g.name, errDeleting.code, errDeleting.message))
		return
	}
	accepted := g.accept(c)
	partitions := g.ledger.list(initializing, initialized, deleting)
	g.deleteState(accepted, partitions, func(f *failure) {
		if f == nil {
			f = firstFailure(partitions)
		}
		if f != nil {
			accepted.finish(deletionResponse(g.name, f.code, f.message))
			return
		}
		accepted.erasesGroup = true // success: the next settle calls completeDeletion
	})
}

// completeDeletion erases the group if a DeleteGroups has deleted all its state, and refuses all other
// accepted requests. The outbox must be idle.
func (g *shareGroup) completeDeletion() {
	i := slices.IndexFunc(g.calls, func(c *shareCall) bool { return c.erasesGroup })
	if i < 0 {
		return
	}
	deletion := g.calls[i]
	g.calls = slices.Delete(g.calls, i, i+1)
	g.refuseWaiting(errDeleting.code)
	g.erase(func(err *kerr.Error) { g.m.reply(deletion.waiter, deletionResponse(g.name, err, "")) })
}
