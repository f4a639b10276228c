package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/model/share"
)

// mirror is commitMirrored for start offsets. It queries them first, so that unchanged ones cost no write.
func (r shareRequests) mirror(c call, req MirrorCommit) {
	partitions := req.sharePartitions()
	g, f := r.openForReset(c.creator, req.Group, partitions)
	if f == errShareMembers { // a promotion still needs to know where the group has offsets
		g, f = r.find(req.Group)
	}
	if f != nil {
		r.m.reply(c.waiter, new(MirrorResponse).with(f))
		return
	}
	accepted := g.accept(c)
	epochBefore := g.ledger.epoch
	g.ledger.query(partitions, true, func() {
		if slices.Contains(g.calls, accepted) { // it may have been refused meanwhile
			g.applyMirrored(accepted, req, partitions, g.ledger.epoch != epochBefore)
		}
	})
}

// sharePartitions returns the start offsets of the request, in its order.
func (c MirrorCommit) sharePartitions() (partitions []SharePartition) {
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, SharePartition{Topic: t.Topic, TopicID: t.TopicID, Index: p.Partition, Start: p.Offset})
		}
	}
	for i, finished := range c.Finished {
		partitions[i].Finished = finished
		partitions[i].AsksFinished = true
	}
	return partitions
}

// with adds a failure, which may be nil, to the response. Members, or a group of another type, only mean InUse.
func (resp *MirrorResponse) with(f *failure) *MirrorResponse {
	switch {
	case f == nil:
	case f == errShareMembers || f.code == kerr.GroupIDNotFound:
		resp.InUse = true
	default:
		resp.ErrorCode = f.code.Code
	}
	return resp
}

// applyMirrored sends the commands that bring the queried partitions to the mirror's state, and responds with
// their outcome. overtaken says that another command was issued during the query, so its results may be stale.
func (g *shareGroup) applyMirrored(c *shareCall, req MirrorCommit, queried []SharePartition, overtaken bool) {
	resp := new(MirrorResponse)
	worked := g.ledger.workedHere(req, queried)
	commands, outdated := g.ledger.planMirrored(req, queried, worked, resp)
	if _, f := (shareRequests{g.m}).openForReset(c.creator, g.name, commands); f != nil {
		c.finish(resp.with(f))
		return
	}
	mayUndo := len(commands) > 0 && (req.replaces() || req.Finished != nil)
	if outdated || mayUndo && overtaken {
		c.finish(resp.with(fail(kerr.UnstableOffsetCommit, "The start offsets have changed.")))
		return
	}
	g.ledger.trackMirrored(queried, commands)
	for _, p := range commands {
		g.ledger.track(g.m.topics.byID[p.TopicID])
		keepsStart := p.Op == share.Advance && p.Result.Found && p.Start <= p.Result.Start
		if !worked[p.TopicID] && !keepsStart {
			g.ledger.setOrigin(p.TopicID, req.origin())
		}
	}
	g.ledger.command(commands, true, func() {
		c.finish(resp.with(cmp.Or(firstFailure(commands), firstFailure(queried))))
	})
}

// workedHere returns the topics in which clients here may have finished records that the source has not. A
// partition that the request takes back anyway does not count.
func (l *ledger) workedHere(req MirrorCommit, queried []SharePartition) map[[16]byte]bool {
	worked := map[[16]byte]bool{}
	for _, p := range queried[:len(req.Finished)] {
		here, lowered := p.Result.Finished, req.replaces() && p.Start >= 0 && p.Start < p.Result.Start
		ahead := !lowered && here.Exceeds(p.Finished)
		unknown := p.Result.Archiving || p.Result.Code != 0
		if l.own(p.TopicID) && (ahead || unknown) {
			worked[p.TopicID] = true
		}
	}
	return worked
}

// planMirrored puts the results of a query into resp, and returns the commands that req needs. worked is
// from workedHere. outdated says that a start offset which would change is not what req expects.
func (l *ledger) planMirrored(req MirrorCommit, queried []SharePartition, worked map[[16]byte]bool, resp *MirrorResponse) (commands []SharePartition, outdated bool) {
	for i, p := range queried {
		own := l.own(p.TopicID)
		stored := int64(share.Unset)
		if p.Result.Found {
			stored = p.Result.Start
		}
		resp.Stored = append(resp.Stored, stored)
		resp.Own = append(resp.Own, own)
		// An equal state of a client's is taken over, or a later redrive would make it look like work done here.
		isNews := p.Finished != "" && (p.Finished != p.Result.Finished || own)
		takesReset := p.Result.Code == 0 && !p.Result.Archiving
		replace := isNews && takesReset && !worked[p.TopicID]
		if req.Finished != nil {
			mayLower := req.Reopens[i] || req.replaces()
			replace = replace && (mayLower || p.Finished.From(p.Start, 0).Start >= stored)
			resp.Sums = append(resp.Sums, p.Result.Finished.Sum())
			resp.Replaced = append(resp.Replaced, replace)
		}
		switch {
		case req.Remove && !own && l.slot(p).status != absent:
			p.Op = share.Delete
		case p.Result.Code != 0 || p.Start < 0:
			continue
		case replace, req.replaces() && p.Start < stored:
			p.Op = share.Reset
		case p.Start > stored || l.slot(p).status != initialized:
			p.Op = share.Advance
		default:
			continue
		}
		commands = append(commands, p)
		outdated = outdated || req.outdated(i, stored)
	}
	// Unless all of a topic's partitions are deleted, the deleted ones are initialized again.
	if i := slices.IndexFunc(queried, func(p SharePartition) bool { return p.Result.Code != 0 || p.Result.Archiving }); req.Remove && i >= 0 {
		if queried[i].Result.Archiving {
			queried[i].Result = ArchivingResult()
		}
		return nil, false
	}
	return commands, outdated
}
