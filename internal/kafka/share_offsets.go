package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/share"
)

// shareOffsetsCall collects the partitions that a request of key 90, 91 or 92 names for one group, and
// then their results.
type shareOffsetsCall struct {
	s               *controlServer
	x               *exchange
	req             group.ShareOffsets
	refused         error // as a whole
	denied, allowed bool  // any topic
	ids             map[string][16]byte
	results         map[topicPartition]group.ShareResult
	room            int // for sets of finished offsets
}

func (s *controlServer) newShareOffsetsCall(x *exchange, req kmsg.Request, name string) *shareOffsetsCall {
	return &shareOffsetsCall{s, x, group.ShareOffsets{Request: req, Group: name}, s.admitShareGroup(x, name), false, false,
		map[string][16]byte{}, map[topicPartition]group.ShareResult{}, share.MaxFinished}
}

// topic authorizes a topic, and returns the function that adds its partitions. A repeated one is ignored.
func (c *shareOffsetsCall) topic(name string) (add func(index int32, start int64, finished share.Finished)) {
	if c.refused != nil {
		return func(int32, int64, share.Finished) {}
	}
	info, err := c.s.groupTopic(c.x, false, name, [16]byte{})
	c.ids[name] = info.ID
	denied := codeOf(err) == kerr.TopicAuthorizationFailed.Code
	c.denied, c.allowed = c.denied || denied, c.allowed || !denied
	err = cmp.Or(err, error(kerr.UnknownTopicOrPartition))
	missing := group.ShareResult{Code: codeOf(err), Message: *messageOf(err)}
	return func(index int32, start int64, finished share.Finished) {
		at := topicPartition{name, index}
		if _, repeated := c.results[at]; !partitionExists(&info, index) {
			c.results[at] = missing
		} else if !repeated {
			c.results[at] = group.ShareResult{}
			c.req.Partitions = append(c.req.Partitions, group.SharePartition{Topic: name, TopicID: info.ID, Index: index, Start: start, Finished: finished.Within(&c.room, start)})
		}
	}
}

// send calls done once, with the coordinator's response. The results are complete by then.
func (c *shareOffsetsCall) send(done func(*group.ShareOffsetsResponse)) {
	respond := func(r kmsg.Response, err error) {
		resp, _ := r.(*group.ShareOffsetsResponse)
		if err != nil {
			resp = &group.ShareOffsetsResponse{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
		}
		for _, p := range resp.Partitions {
			c.ids[p.Topic], c.results[topicPartition{p.Topic, p.Index}] = p.TopicID, p.Result
		}
		done(resp)
	}
	switch {
	case c.refused != nil:
		respond(nil, c.refused)
	case c.denied && !c.allowed: // it must not create the group
		done(new(group.ShareOffsetsResponse))
	default:
		c.s.toCoordinator(c.x, c.req.Group, c.req, respond)
	}
}

func shareResultMessage(r group.ShareResult) *string {
	if r.Message == "" {
		return nil
	}
	return &r.Message
}
