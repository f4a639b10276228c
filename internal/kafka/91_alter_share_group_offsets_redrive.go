package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var errRedriveLevel = backend.Errorf(kerr.UnsupportedVersion,
	"a redrive needs feature level %d: upgrade all nodes and run raftsman cluster level --raise", featurelevel.Queues)

// redrive serves a tagged.RedriveRequest, with the permissions of a reset.
func (s *controlServer) redrive(x *exchange, req *kmsg.AlterShareGroupOffsetsRequest) {
	c := s.newShareOffsetsCall(x, req, req.GroupID)
	r, _, err := redriveOf(req)
	switch {
	case c.refused != nil:
	case err != nil:
		c.refused = backend.Errorf(kerr.InvalidRequest, "%v", err)
	case !s.atLevel(featurelevel.Queues):
		c.refused = errRedriveLevel
	}
	respond := func(got *group.ShareOffsetsResponse) {
		switch result := c.results[topicPartition{r.Topic, r.Partition}]; {
		case got.ErrorCode != 0:
			x.reply(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: got.ErrorCode, ErrorMessage: got.ErrorMessage})
		case result.Code != 0:
			x.reply(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: result.Code, ErrorMessage: shareResultMessage(result)})
		default:
			resp := new(kmsg.AlterShareGroupOffsetsResponse)
			tagged.RedriveState.Set(resp, result.State)
			x.reply(resp)
		}
	}
	addPartition := c.topic(r.Topic)
	addPartition(r.Partition, 0, "")
	if len(c.req.Partitions) > 0 {
		c.req.Partitions[0].Op = share.Redrive
		c.req.Partitions[0].Redrive = r.Change
	} else if c.refused == nil { // the partition is unknown or denied
		respond(new(group.ShareOffsetsResponse))
		return
	}
	c.send(respond)
}

var errMalformedRedrive = errors.New("the redrive request is malformed")

// redriveOf decodes a request's redrive, and its change if it has one.
func redriveOf(req *kmsg.AlterShareGroupOffsetsRequest) (tagged.Redrive, share.Change, error) {
	r, ok := tagged.RedriveRequest.Get(req)
	if !ok || len(req.Topics) > 0 {
		return tagged.Redrive{}, share.Change{}, errMalformedRedrive
	}
	if len(r.Change) == 0 {
		return r, share.Change{}, nil
	}
	change, _, err := share.DecodeChange(r.Change)
	if err != nil || change.Op != share.Redrive {
		return r, share.Change{}, errMalformedRedrive
	}
	return r, change, nil
}

// auditRedrive leaves out the requests that only read.
func auditRedrive(x *exchange, req *kmsg.AlterShareGroupOffsetsRequest, code int16) {
	r, change, err := redriveOf(req)
	if err != nil || len(r.Change) == 0 {
		return
	}
	var records int64
	for _, offsets := range change.Ranges {
		records += offsets.End - offsets.First
	}
	x.auditf(auth.Group(req.GroupID), code, "redrive %.249s/%d records=%d", r.Topic, r.Partition, records)
}
