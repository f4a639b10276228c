package kafka

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// endlessShares has two records in every partition for every fetch.
type endlessShares struct {
	empty, alone       atomic.Bool
	attempts, releases atomic.Int32
	releasing          chan struct{} // if set, Release waits for it
}

func (*endlessShares) Begin(p backend.Partition, _ string) (bool, error) {
	_, err := leading(p, -1)
	return err == nil, err
}

func (e *endlessShares) Acquire(p backend.Partition, f delivery.Fetch) (delivery.Acquired, error) {
	e.attempts.Add(1)
	if _, err := leading(p, -1); err != nil || e.empty.Load() || !f.MinOne && f.MaxBytes < 4 {
		return delivery.Acquired{}, err
	}
	return delivery.Acquired{Ranges: []share.Range{{First: 5, End: 7, Deliveries: 3}}, Records: 2, Alone: e.alone.Load(), Pieces: [][]byte{{1, 2}, {3, 4}}, Bytes: 4}, nil
}

func (e *endlessShares) Acknowledge(p backend.Partition, _, _ string, acks []share.Ack) func() error {
	_, err := leading(p, -1)
	if share.ValidateAcks(acks) != nil {
		err = kerr.InvalidRequest
	}
	return func() error { return err }
}

func (e *endlessShares) Release(string, string) {
	if e.releases.Add(1); e.releasing != nil {
		<-e.releasing
	}
}

func (*endlessShares) LockDuration(string) time.Duration { return time.Second }
func (*endlessShares) MaxSessions() int                  { return 2 }

func (e *endlessShares) serve(o *Options) {
	o.Shares, o.Level = e, func() int { return featurelevel.ShareGroups }
}

func shareFetchReq(member string, epoch int32, topic [16]byte, indexes ...int32) *kmsg.ShareFetchRequest {
	rt := kmsg.ShareFetchRequestTopic{TopicID: topic}
	for _, i := range indexes {
		rt.Partitions = append(rt.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: i})
	}
	return &kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: &member, ShareSessionEpoch: epoch, MaxRecords: 100, MaxBytes: 100, Topics: []kmsg.ShareFetchRequestTopic{rt}}
}

func (c *rawClient) shareFetch(req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
	return ask[*kmsg.ShareFetchResponse](c, req, 2)
}

func init() { maps.Copy(versionCases, shareSessionCases) }

var shareSessionCases = map[int16]versionCase{
	78: {
		func(r *rig, _ int16) kmsg.Request { return shareFetchReq("m", 0, topicID(r, "t"), 0, 1) },
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			f := resp.(*kmsg.ShareFetchResponse)
			good, moved := f.Topics[0].Partitions[0], f.Topics[0].Partitions[1]
			if a := good.AcquiredRecords[0]; !bytes.Equal(good.Records, []byte{1, 2, 3, 4}) || a.FirstOffset != 5 || a.LastOffset != 6 || a.DeliveryCount != 3 || f.AcquisitionLockTimeoutMillis != 1000 {
				t.Errorf("%+v", f)
			}
			wantCode(t, "moved", moved.ErrorCode, kerr.NotLeaderForPartition)
			checkHint(t, true, moved.CurrentLeader.LeaderID, moved.CurrentLeader.LeaderEpoch, len(f.NodeEndpoints))
		},
	},
	79: {
		func(r *rig, _ int16) kmsg.Request {
			r.dial().shareFetch(shareFetchReq("m", 0, topicID(r, "t")))
			acks := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{share.Accept}}}
			return &kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
				TopicID: topicID(r, "t"), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}, {Partition: 1, AcknowledgementBatches: acks}},
			}}}
		},
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			a := resp.(*kmsg.ShareAcknowledgeResponse)
			good, moved := a.Topics[0].Partitions[0], a.Topics[0].Partitions[1]
			wantCode(t, "good", good.ErrorCode, nil)
			wantCode(t, "moved", moved.ErrorCode, kerr.NotLeaderForPartition)
			checkHint(t, true, moved.CurrentLeader.LeaderID, moved.CurrentLeader.LeaderEpoch, len(a.NodeEndpoints))
		},
	},
}

func TestShareSessionRefusals(t *testing.T) {
	var id [16]byte
	wantCode(t, "below the level", newRig(t, nil).dial().shareFetch(shareFetchReq("a", 0, id)).ErrorCode, kerr.UnsupportedVersion)
	r := newRig(t, func(o *Options) {
		new(endlessShares).serve(o)
		o.Limits.MaxSessionMemory = 3*shareSessionBytes + 2*sharePartitionBytes
	})
	c := r.dial()
	step := func(what string, req *kmsg.ShareFetchRequest, want *kerr.Error) {
		t.Helper()
		wantCode(t, what, c.shareFetch(req).ErrorCode, want)
	}
	step("no member", shareFetchReq("", 0, id), kerr.InvalidRequest)
	step("not open", shareFetchReq("a", 1, id), kerr.ShareSessionNotFound)
	step("open", shareFetchReq("a", 0, id), nil)
	step("skipped epoch", shareFetchReq("a", 2, id), kerr.InvalidShareSessionEpoch)
	step("next epoch", shareFetchReq("a", 1, id), nil)
	step("repeated epoch", shareFetchReq("a", 1, id), kerr.InvalidShareSessionEpoch)
	step("too large", shareFetchReq("large", 0, id, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13), kerr.ShareSessionLimitReached)
	step("second", shareFetchReq("b", 0, id), nil)
	step("third", shareFetchReq("c", 0, id), kerr.ShareSessionLimitReached)
	step("opened again at the limit", shareFetchReq("b", 0, id), nil)
	step("close", shareFetchReq("a", -1, id), nil)
	step("closed", shareFetchReq("a", -1, id), kerr.ShareSessionNotFound)
	step("third with room", shareFetchReq("c", 0, id), nil)
	c.nc.Close()
	testwait.True(t, "the sessions to end", func() bool { return r.srv.shareSessions.count() == 0 && r.srv.shareSessions.memory.Stats().Used == 0 })
}

func TestShareSessionMakesWay(t *testing.T) {
	full := map[string]func(*Options){
		"places": func(*Options) {},
		"memory": func(o *Options) { o.Limits.MaxSessionMemory = 5 * shareSessionBytes / 2 },
	}
	for name, limit := range full {
		t.Run(name, func(t *testing.T) {
			shares := new(endlessShares)
			shares.empty.Store(true)
			r := newRig(t, func(o *Options) {
				shares.serve(o)
				limit(o)
			})
			r.back.mustCreate("t", 1)
			step := func(clientID, member string, epoch int32, want *kerr.Error) {
				t.Helper()
				c, req := r.dial(), shareFetchReq(member, epoch, topicID(r, "t"), 0)
				resp, _ := c.receive(req, c.sendAs(clientID, req, 2))
				wantCode(t, member, resp.(*kmsg.ShareFetchResponse).ErrorCode, want)
			}
			step("large", "busy", 0, nil)
			step("large", "idle", 0, nil)
			parked, req := r.dial(), shareFetchReq("idle", 1, topicID(r, "t"))
			req.MaxWaitMillis = 300_000
			sent := parked.send(req, 2)
			testwait.True(t, "the fetch to park", func() bool { return shares.attempts.Load() == 3 })
			step("large", "busy", 1, nil)
			step("large", "third", 0, kerr.ShareSessionLimitReached)

			step("small", "new", 0, nil)
			parked.receive(req, sent)
			testwait.True(t, "the release", func() bool { return shares.releases.Load() == 1 })
			step("large", "idle", 2, kerr.ShareSessionNotFound)
			step("large", "idle", 0, kerr.ShareSessionLimitReached)
			step("large", "busy", 2, nil)
			step("small", "new", 1, nil)
		})
	}
}

func TestShareFetchLimitsAndRotation(t *testing.T) {
	shares := new(endlessShares)
	r := newRig(t, shares.serve)
	r.back.mustCreate("t", 3)
	c, epoch := r.dial(), int32(0)
	step := func(maxRecords, maxBytes int32, want ...int32) {
		t.Helper()
		req := shareFetchReq("m", epoch, topicID(r, "t"), 0, 1, 2)
		req.MaxRecords, req.MaxBytes, epoch = maxRecords, maxBytes, epoch+1
		var got []int32
		for _, p := range c.shareFetch(req).Topics[0].Partitions {
			if len(p.Records) > 0 {
				got = append(got, p.Partition)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("records from partitions %v, want %v", got, want)
		}
	}
	step(100, 100, 0, 1, 2)
	step(4, 100, 1, 2)
	step(100, 1, 2)
	step(100, 9, 0, 1)
	shares.alone.Store(true)
	step(100, 100, 1)
}

func TestShareSessionOutlivesOldConnection(t *testing.T) {
	shares := &endlessShares{releasing: make(chan struct{})}
	shares.empty.Store(true)
	r := newRig(t, shares.serve)
	r.back.mustCreate("t", 1)
	first, second, open := r.dial(), r.dial(), shareFetchReq("m", 0, topicID(r, "t"), 0)
	first.shareFetch(open)
	second.shareFetch(open)
	first.nc.Close()
	testwait.True(t, "the first connection to end", func() bool { return len(r.srv.open()) == 1 })

	parked := shareFetchReq("m", 1, topicID(r, "t"))
	parked.MaxWaitMillis = 300_000
	second.send(parked, 2)
	testwait.True(t, "the fetch to park", func() bool { return shares.attempts.Load() == 3 })
	second.nc.Close()
	testwait.True(t, "the release", func() bool { return shares.releases.Load() == 1 })

	// The next session acquires nothing until that release has ended.
	third := r.dial()
	sent := third.send(open, 2)
	testwait.True(t, "the session to open again", func() bool {
		return r.dial().shareFetch(shareFetchReq("m", 9, [16]byte{})).ErrorCode == kerr.InvalidShareSessionEpoch.Code
	})
	if shares.attempts.Load() != 3 {
		t.Error("a fetch overtook the release")
	}
	close(shares.releasing)
	third.receive(open, sent)
	wantCode(t, "the new session", third.shareFetch(shareFetchReq("m", 1, [16]byte{})).ErrorCode, nil)
}

// Whatever follows the opening of a session, its memory is given back when the connection ends.
func FuzzShareSession(f *testing.F) {
	_, back := pipeServer(f)
	topic, _ := back.Topic("t")
	for _, epoch := range []int32{-1, 0, 1} {
		req := shareFetchReq("m", epoch, topic.ID, 0, 1, 1)
		req.Topics[0].Partitions[1].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{LastOffset: 1, AcknowledgeTypes: []int8{1, 2}}}
		req.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: topic.ID, Partitions: []int32{0}}}
		f.Add(frameOf(req, 2, 2))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, _ := pipeServer(t)
		s.backend = back
		new(endlessShares).serve(&s.opts)
		if len(data) < 6 || !inShareSession(int16(data[4])<<8|int16(data[5])) {
			return
		}
		serveBytes(s, append(frameOf(shareFetchReq("m", 0, topic.ID, 0), 2, 1), data...))
		if responses := s.responses.Stats().Used; responses != 0 || s.shareSessions.memory.Stats().Used != 0 {
			t.Errorf("%d bytes of responses and %d of sessions are still counted", responses, s.shareSessions.memory.Stats().Used)
		}
	})
}

func inShareSession(key int16) bool {
	return kmsg.Key(key) == kmsg.ShareFetch || kmsg.Key(key) == kmsg.ShareAcknowledge
}
