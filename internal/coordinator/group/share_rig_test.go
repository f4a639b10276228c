package group

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

// shareRig is a rig whose tasks reach partitions with real share state.
type shareRig struct {
	*rig
	states  map[partitionID]*share.State
	offline string           // partitions that do not respond
	delayed []SharePartition // the commands that they have missed
	before  func(SharePartition)
}

func newShareRig(t testing.TB) *shareRig {
	r := &shareRig{rig: newRig(t, ConsumerConfig{}), states: map[partitionID]*share.State{}, before: func(SharePartition) {}}
	r.runTask = func(task *ShareTask) {
		for i, p := range task.Partitions {
			r.before(p)
			task.Partitions[i].Result = r.execute(p)
		}
		r.take(r.m.Finished(r.now, task))
	}
	return r
}

func (r *shareRig) state(id partitionID) *share.State {
	r.states[id] = cmp.Or(r.states[id], new(share.State))
	return r.states[id]
}

func (r *shareRig) execute(p SharePartition) ShareResult {
	id := partitionID{p.TopicID, p.Index}
	switch g := r.state(id).Group("g"); {
	case partitionsOf(r.offline).has(id):
		r.delayed = append(r.delayed, p)
		return ShareResult{Code: kerr.CoordinatorNotAvailable.Code}
	case p.Op == 0 && g == nil:
		return ShareResult{}
	case p.Op == 0:
		return ShareResult{Found: true, Finished: g.Finished(), Start: g.Start, Archiving: len(g.Archiving()) > 0}
	}
	switch err := r.state(id).Apply(share.Change{Op: p.Op, Group: "g", Epoch: p.Epoch, Start: p.Start, Ranges: p.Finished.Ranges()}, 0, 0); err {
	case nil:
		return ShareResult{}
	case share.ErrArchiving:
		return ArchivingResult()
	case share.ErrTooManyGroups:
		return ShareResult{Code: kerr.GroupMaxSizeReached.Code, Message: "full"}
	default:
		fenced, _ := errors.AsType[share.FencedError](err)
		return ShareResult{Code: kerr.CoordinatorNotAvailable.Code, Fenced: fenced.Current}
	}
}

// deliverDelayed executes the missed commands, newest first.
func (r *shareRig) deliverDelayed() {
	r.Helper()
	if !slices.ContainsFunc(r.delayed, func(p SharePartition) bool { return p.Op != 0 }) {
		r.Fatal("no command is delayed")
	}
	for _, p := range slices.Backward(r.delayed) {
		r.execute(p)
	}
}

func (r *shareRig) change(partition string, c share.Change) {
	r.Helper()
	if err := r.state(partitionsOf(partition)[0]).Apply(c, 0, 0); err != nil {
		r.Fatal(err)
	}
}

// acknowledge gives all offsets below end a status.
func (r *shareRig) acknowledge(partition string, end int64, status share.Status) {
	r.Helper()
	epoch := r.state(partitionsOf(partition)[0]).Group("g").Epoch
	r.change(partition, share.Change{Op: share.Update, Group: "g", Epoch: epoch, Ranges: share.Ranges{{End: end, Status: status}}})
}

// starts compares the start offsets of all partitions that have state.
func (r *shareRig) starts(want string) {
	r.Helper()
	var all []string
	for id, s := range r.states {
		if g := s.Group("g"); g != nil {
			all = append(all, fmt.Sprintf("%c%d=%d", id.topic[0], id.index, g.Start))
		}
	}
	r.is(new(strings.Join(sortedNames(all), " ")), want)
}

// joins requires the assignment of a new member of topic b, whatever its epoch.
func (r *shareRig) joins(id, want string) {
	r.Helper()
	if got := *r.send(shareBeat(id, 0, "b")); !strings.HasSuffix(got, want) {
		r.Fatalf("got %s, want %s", got, want)
	}
}

func (r *shareRig) leaves(id string) {
	r.Helper()
	r.want(shareBeat(id, -1), "-1")
}

func shareBeat(id string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: topics}
}

func shareOffsets(key kmsg.Key, partitions string, start int64) ShareOffsets {
	req := ShareOffsets{Request: key.Request(), Group: "g", All: partitions == ""}
	for _, p := range partitionsOf(partitions) {
		req.Partitions = append(req.Partitions, SharePartition{Topic: string(p.topic[:1]), TopicID: p.topic, Index: p.index, Start: start})
	}
	return req
}

func resetTo(partitions string, start int64) ShareOffsets {
	return shareOffsets(kmsg.AlterShareGroupOffsets, partitions, start)
}

func deletion() kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: []string{"g"}} }

func brieflyShared(resp kmsg.Response) (code int16, text string) {
	switch text = "ok"; resp := resp.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		if code, text = resp.ErrorCode, fmt.Sprint(resp.MemberEpoch); resp.Assignment != nil {
			var topics []kmsg.AssignmentTopicPartition
			for _, t := range resp.Assignment.TopicPartitions {
				topics = append(topics, kmsg.AssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions})
			}
			text += " " + describedText(topics)
		}
		if resp.MemberEpoch > 0 && resp.HeartbeatIntervalMillis != 5000 {
			text += fmt.Sprint(" every ", millis(resp.HeartbeatIntervalMillis))
		}
	case *ShareOffsetsResponse:
		code = resp.ErrorCode
		for _, p := range resp.Partitions {
			code, text = cmp.Or(code, p.Result.Code), cmp.Or(p.Result.Message, text)
		}
	}
	return code, text
}
