package copier

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sourceKey names a partition of the source.
type sourceKey struct {
	topicID [16]byte
	index   int32
}

// A session is an incremental fetch session (KIP-227), so that idle partitions cost the source nothing
// on the wire. If the source grants none, every request is a full one.
type session struct {
	id, epoch int32
	asked     map[sourceKey]*question
	round     int
	heardAt   time.Time // of the last response that was not withheld
}

// A question is what a session's last request asked about a partition, explicitly or not.
type question struct {
	feed     *feed
	attempt  int
	offset   int64
	maxBytes int32
	round    int
}

func newFetch() *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch, req.MinBytes = -1, 1
	return req
}

func addPartition(req *kmsg.FetchRequest, f *feed, offset int64, maxBytes int32) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != f.topicID {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: f.topic, TopicID: f.topicID})
	}
	p, t := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = f.index, f.leaderEpoch, offset, maxBytes
	t.Partitions = append(t.Partitions, p)
}

// request returns the next fetch for the feeds. The first feed varies, so that all get a turn.
func (s *session) request(feeds []*feed, first int, partitionBytes int32) *kmsg.FetchRequest {
	if s.round++; s.epoch == 0 {
		s.asked = make(map[sourceKey]*question, len(feeds))
	}
	req := newFetch()
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	for i := range feeds {
		f := feeds[(first+i)%len(feeds)]
		key := sourceKey{f.topicID, f.index}
		offset, maxBytes := f.wants(partitionBytes)
		q := s.asked[key]
		if q != nil && (q.feed != f || q.attempt != f.attempt) {
			continue // forget it first: only a new partition is sure to be in the response
		}
		if q == nil || q.offset != offset || q.maxBytes != maxBytes {
			q = &question{feed: f, attempt: f.attempt, offset: offset, maxBytes: maxBytes}
			s.asked[key] = q
			addPartition(req, f, offset, maxBytes)
		}
		q.round = s.round
	}
	for key, q := range s.asked {
		if q.round != s.round {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: q.feed.topic, TopicID: key.topicID, Partitions: []int32{key.index}})
			delete(s.asked, key)
		}
	}
	return req
}

// withheld reports whether a response may hide changes. When Kafka throttles, it sends no partitions.
// Raftsman sends those that have changed, which may be none.
func withheld(resp *kmsg.FetchResponse) bool { return resp.ThrottleMillis > 0 && len(resp.Topics) == 0 }

// advance follows a response. After an error, or a while of withheld responses, the next request replaces the session.
func (s *session) advance(resp *kmsg.FetchResponse) {
	if !withheld(resp) {
		s.heardAt = time.Now()
	}
	switch {
	case resp.ErrorCode != 0 || s.epoch == math.MaxInt32 || time.Since(s.heardAt) > freshFor/3:
		s.epoch = 0
	case resp.SessionID == 0:
		s.id, s.epoch = 0, 0
	default:
		s.id, s.epoch = resp.SessionID, s.epoch+1
	}
}
