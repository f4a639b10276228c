package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

// mirror is commitMirrored for start offsets. It reads them first, so that unchanged ones cost no write.
func (r shareRequests) mirror(c call, req MirrorCommit) {
	var partitions []SharePartition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, SharePartition{Topic: t.Topic, TopicID: t.TopicID, Index: p.Partition, Start: p.Offset})
		}
	}
	for i, finished := range req.Finished {
		partitions[i].Finished, partitions[i].AsksFinished = finished, true
	}
	resp := new(MirrorResponse)
	response := func(f *failure) kmsg.Response {
		if resp.InUse = f != nil && (f == errShareMembers || f.code == kerr.GroupIDNotFound); f != nil && !resp.InUse {
			resp.ErrorCode = f.code.Code
		}
		return resp
	}
	s, f := r.openEmpty(c.creator, req.Group, partitions)
	if f == errShareMembers { // a promotion still needs to know where the group has offsets
		s, f = r.find(req.Group)
	}
	if f != nil {
		r.m.reply(c.waiter, response(f))
		return
	}
	accepted, epoch := s.accept(c), s.ledger.epoch
	s.ledger.query(partitions, true, func() {
		if !slices.Contains(s.calls, accepted) {
			return
		}
		worked := s.ledger.workedHere(req, partitions)
		commands, outdated := s.ledger.planMirrored(req, partitions, worked, resp)
		_, f := r.openEmpty(c.creator, req.Group, commands)
		// A command that was issued during the query may have changed what that has read.
		if f == nil && (outdated || (req.replaces() || req.Finished != nil) && len(commands) > 0 && epoch != s.ledger.epoch) {
			f = fail(kerr.UnstableOffsetCommit, "The start offsets have changed.")
		}
		if f != nil {
			accepted.finish(response(f))
			return
		}
		s.ledger.trackMirrored(partitions, commands)
		for _, p := range commands {
			if s.ledger.track(r.m.topics.byID[p.TopicID]); !worked[p.TopicID] && (p.Op != share.Advance || !p.Result.Found || p.Start > p.Result.Start) {
				s.ledger.setOrigin(p.TopicID, req.origin())
			}
		}
		s.ledger.command(commands, true, func() { accepted.finish(response(cmp.Or(firstFailure(commands), firstFailure(partitions)))) })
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

// planMirrored puts the results of a query into resp, and returns the commands that req needs.
func (l *ledger) planMirrored(req MirrorCommit, queried []SharePartition, worked map[[16]byte]bool, resp *MirrorResponse) (commands []SharePartition, outdated bool) {
	for i, p := range queried {
		stored, own := int64(share.Unset), l.own(p.TopicID)
		if p.Result.Found {
			stored = p.Result.Start
		}
		resp.Stored, resp.Own = append(resp.Stored, stored), append(resp.Own, own)
		// An equal state of a client's is taken over, or a later redrive would make it look like work done here.
		replace := p.Finished != "" && (p.Finished != p.Result.Finished || own) && p.Result.Code == 0 && !p.Result.Archiving && !worked[p.TopicID]
		if req.Finished != nil {
			replace = replace && (req.Reopens[i] || req.replaces() || p.Finished.From(p.Start, 0).Start >= stored)
			resp.Sums, resp.Replaced = append(resp.Sums, p.Result.Finished.Sum()), append(resp.Replaced, replace)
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
		commands, outdated = append(commands, p), outdated || req.outdated(i, stored)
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
