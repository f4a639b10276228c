package proxy

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// routeOf is whose coordinator gets a request, on which link, and how long its answer may take.
func routeOf(req kmsg.Request) (coordinated, class, time.Duration) {
	if of, ok := transactionOf(req); ok {
		return of, classTransaction, groupLimit
	}
	name, limit := groupOf(req)
	return coordinated{ofGroup, name}, classGroup, limit
}

// groupOf is the group that a request is about, and how long its answer may take.
func groupOf(req kmsg.Request) (string, time.Duration) {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		return req.Group, time.Duration(max(req.SessionTimeoutMillis, req.RebalanceTimeoutMillis, 0))*time.Millisecond + joinLimit
	case *kmsg.SyncGroupRequest:
		return req.Group, syncLimit
	case *kmsg.HeartbeatRequest:
		return req.Group, groupLimit
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return req.Group, groupLimit
	case *kmsg.LeaveGroupRequest:
		return req.Group, groupLimit
	case *kmsg.OffsetCommitRequest:
		return req.Group, groupLimit
	case *kmsg.OffsetDeleteRequest:
		return req.Group, groupLimit
	case *kmsg.OffsetFetchRequest:
		if req.Version >= 8 && len(req.Groups) > 0 {
			return req.Groups[0].Group, groupLimit
		}
		return req.Group, groupLimit
	}
	panic("BUG: not a request of one group: " + kmsg.NameForKey(req.Key()))
}

// movedGroup says whether a node means that it does not coordinate a group.
func movedGroup(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code
}

// groupCode is the error in a node's answer to a request about one group, or the
// first one of a partition.
func groupCode(req kmsg.Request, body []byte) int16 {
	if _, ok := transactionOf(req); ok {
		return transactionCode(req, body)
	}
	at := 0
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		if req.Version >= 2 {
			at = 4 // the throttle time is before it
		}
	case *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest, *kmsg.LeaveGroupRequest:
		if req.GetVersion() >= 1 {
			at = 4
		}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		at = 4
	case *kmsg.OffsetCommitRequest, *kmsg.OffsetFetchRequest:
		return offsetsCode(req, body)
	}
	if len(body) < at+2 {
		return 0
	}
	return int16(binary.BigEndian.Uint16(body[at:]))
}

func offsetsCode(req kmsg.Request, body []byte) int16 {
	resp, err := decode(req, body)
	if err != nil {
		return 0
	}
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return p.ErrorCode
				}
			}
		}
	case *kmsg.OffsetFetchResponse:
		if len(resp.Groups) > 0 {
			return resp.Groups[0].ErrorCode
		}
		if resp.ErrorCode != 0 {
			return resp.ErrorCode
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return p.ErrorCode
				}
			}
		}
	}
	return 0
}

// coordinatorRefusal is the error response to a request about one consumer group or transactional id.
func coordinatorRefusal(req kmsg.Request, err *kerr.Error) kmsg.Response {
	if _, ok := transactionOf(req); ok {
		return refuseTransaction(req, err.Code)
	}
	return group.Refuse(req, err)
}

// coordinatorError is the Kafka error that a client gets when its coordinator could not be asked.
func coordinatorError(err error) *kerr.Error {
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return known
	}
	return kerr.CoordinatorNotAvailable
}
