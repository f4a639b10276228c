package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareMembership(t *testing.T) {
	r := newShareRig(t)
	r.cfg.Share.MaxSize = 3
	r.reload()
	r.want(shareBeat("x", 1), "GROUP_ID_NOT_FOUND")
	r.want(shareBeat("x", 0), "INVALID_REQUEST")
	r.want(&kmsg.ShareGroupHeartbeatRequest{GroupID: "\xff", MemberID: "x", SubscribedTopicNames: []string{"b"}}, "INVALID_GROUP_ID")
	r.lists("none")
	r.want(shareBeat("x", 0, "b"), "2 [b0 b1]")
	r.want(shareBeat("y", 0, "b"), "3 [b1]")
	r.want(shareBeat("x", 2), "3 [b0]")
	written := len(r.log)
	r.reload()
	r.want(shareBeat("x", 2), "3 [b0]") // the response was lost
	r.want(shareBeat("x", 3), "3")
	if len(r.log) != written {
		t.Error("a reload or a plain heartbeat writes records")
	}
	r.want(shareBeat("x", 1), "FENCED_MEMBER_EPOCH")
	r.want(shareBeat("z", 3), "UNKNOWN_MEMBER_ID")
	r.want(shareBeat("z", 0, "a", "missing"), "5 [a0 a1 a2 a3]")
	r.want(shareBeat("w", 0, "b"), "GROUP_MAX_SIZE_REACHED")
	r.want(deletion(), "NON_EMPTY_GROUP")
	r.want(resetTo("b0", 1), "NON_EMPTY_GROUP")
	r.want(shareOffsets(kmsg.DeleteShareGroupOffsets, "b0", 0), "NON_EMPTY_GROUP")
	r.leaves("z")

	r.pass(40 * time.Second)
	r.want(shareBeat("x", 3), "6 [b0]")
	sessions := r.m.Sessions(r.now)
	r.reload()
	r.take(r.m.Inherit(r.now, sessions))
	r.pass(5 * time.Second)
	r.want(shareBeat("x", 6), "7 [b0 b1]")
	r.lists("share Stable")
	r.pass(time.Minute)
	r.pass(1000 * time.Hour)
	r.lists("share Empty")

	r.want(shareOffsets(kmsg.DeleteShareGroupOffsets, "a0", 0), "ok")
	r.starts("b0=-1 b1=-1")
	if got := r.m.Positions(); len(got) != 2 || got[1] != (Position{Group: "g", Topic: "b", Partition: 1, Share: true}) {
		t.Errorf("positions %+v", got)
	}
	r.want(deletion(), "ok")
	r.starts("")
	if left, s := compacted(r.log, len(r.log), true), r.m.Stats(); len(left) > 0 || r.m.memory.bytes != 0 || s.ShareGroups+s.Members != 0 {
		t.Errorf("the deleted group leaves %q, %d bytes and %+v", left, r.m.memory.bytes, s)
	}
}

func TestShareGroupIDHasOneType(t *testing.T) {
	r := newShareRig(t)
	r.want(resetTo("b0", 1), "ok")
	r.want(classicJoin("", ""), "INCONSISTENT_GROUP_PROTOCOL")
	r.want(classicSync("x", 1, ""), "UNKNOWN_MEMBER_ID")
	r.want(classicBeat("x", 1), "UNKNOWN_MEMBER_ID")
	r.want(enter("x"), "GROUP_ID_NOT_FOUND")
	r.want(commitTo("g", 0), "GROUP_ID_NOT_FOUND")
	r.want(TxnCommit{OffsetCommitRequest: commitTo("g", 0)}, "GROUP_ID_NOT_FOUND")
	r.want(MirrorCommit{OffsetCommitRequest: commitTo("g", 0)}, "in use")
	r.want(fetchBy("", -1), "offsets")
	r.want(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"g"}}, "GROUP_ID_NOT_FOUND")
	r.shows("GROUP_ID_NOT_FOUND")
	r.want(deletion(), "ok")

	r.want(commitTo("g", 0), "ok")
	r.reload()
	r.want(shareBeat("x", 0, "b"), "GROUP_ID_NOT_FOUND")
	r.want(resetTo("b0", 1), "GROUP_ID_NOT_FOUND")
	r.lists("classic Empty")
}

func TestShareCommandsWaitForTheLog(t *testing.T) {
	r := newShareRig(t)
	r.paused = true
	first := r.send(shareBeat("x", 0, "b"))
	r.land(kerr.CoordinatorNotAvailable)
	r.is(first, "COORDINATOR_NOT_AVAILABLE")
	r.pass(writeRetry)
	r.starts("")
	r.land(nil)
	r.starts("b0=-1 b1=-1")
	r.land(nil)
	second := r.want(shareBeat("y", 0, "a"), "waits")
	for _, reply := range r.m.Resign(r.now).Replies {
		*reply.Ref.(*string) = briefly(reply.Resp)
	}
	r.is(second, "NOT_COORDINATOR")
}

func TestShareGroupsHaveLimits(t *testing.T) {
	r := newShareRig(t)
	r.setTopics("b2 c200000")
	r.want(shareBeat("x", 0, "c"), "GROUP_MAX_SIZE_REACHED")
	r.reloadWithBudget(1 << 20)
	r.joins("x", "[b0 b1]")
	for i := 0; ; i++ {
		req := shareBeat("x", 0, "a")
		if req.GroupID = fmt.Sprint(i); r.refuses(req) {
			break
		} else if i > 1000 {
			t.Fatal("no group is refused")
		}
	}
	r.joins("y", "[b1]")
}

// shareHistory returns the log of a group's whole life.
func shareHistory(t testing.TB) []Record {
	r := newShareRig(t)
	r.send(shareBeat("x", 0, "a", "b"))
	r.send(shareBeat("y", 0, "b"))
	r.send(shareBeat("x", 2, "b"))
	r.pass(time.Minute)
	r.want(resetTo("a1", 3), "ok")
	r.want(deletion(), "ok")
	return r.log
}

func TestShareGroupLoadsFromAnyPrefix(t *testing.T) {
	log := shareHistory(t)
	for end := range len(log) + 1 {
		for _, clean := range []int{0, end / 2, end} {
			r := newShareRig(t)
			r.log = slices.Clone(compacted(log[:end], clean, true))
			r.reload()
			r.pass(time.Hour)
			r.send(shareBeat("z", 0, "b"))
			r.joins("z", "[b0 b1]")
			r.leaves("z")
			r.want(deletion(), "ok")
			if left := compacted(r.log, len(r.log), true); len(left) > 0 {
				t.Fatalf("%d records, %d of them compacted, leave %q", end, clean, left)
			}
		}
	}
}

// FuzzLoadShare loads any record after those of a share group, which must write only what can be loaded.
func FuzzLoadShare(f *testing.F) {
	log := shareHistory(f)
	for _, r := range log {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := newShareRig(t)
		if New(r.cfg).Load(Record{key, value}, epoch) != nil {
			return
		}
		r.log = append(slices.Clone(log[:len(log)/3]), Record{key, value})
		r.reload()
		r.send(shareBeat("x", 0, "a", "b"))
		r.reload()
		r.pass(time.Hour)
		r.send(deletion())
	})
}
