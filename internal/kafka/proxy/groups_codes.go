package proxy

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// A coordinatorRoute says how a request about one group or transactional id is forwarded.
type coordinatorRoute struct {
	of     func(kmsg.Request) coordinated
	class  class
	code   codeReader
	refuse func(kmsg.Request, *kerr.Error) kmsg.Response
}

// A codeReader finds the error in a response's body.
type codeReader func(req kmsg.Request, body []byte) int16

var coordinatorRoutes = map[kmsg.Key]coordinatorRoute{
	kmsg.JoinGroup:               groupRoute(leadingCode(2), func(r *kmsg.JoinGroupRequest) string { return r.Group }),
	kmsg.SyncGroup:               groupRoute(leadingCode(1), func(r *kmsg.SyncGroupRequest) string { return r.Group }),
	kmsg.Heartbeat:               groupRoute(leadingCode(1), func(r *kmsg.HeartbeatRequest) string { return r.Group }),
	kmsg.LeaveGroup:              groupRoute(leadingCode(1), func(r *kmsg.LeaveGroupRequest) string { return r.Group }),
	kmsg.OffsetCommit:            groupRoute(offsetsCode, func(r *kmsg.OffsetCommitRequest) string { return r.Group }),
	kmsg.OffsetDelete:            groupRoute(leadingCode(math.MaxInt16), func(r *kmsg.OffsetDeleteRequest) string { return r.Group }),
	kmsg.ConsumerGroupHeartbeat:  groupRoute(leadingCode(0), func(r *kmsg.ConsumerGroupHeartbeatRequest) string { return r.Group }),
	kmsg.ShareGroupHeartbeat:     groupRoute(leadingCode(0), func(r *kmsg.ShareGroupHeartbeatRequest) string { return r.GroupID }),
	kmsg.AlterShareGroupOffsets:  shareOffsetsRoute(func(r *kmsg.AlterShareGroupOffsetsRequest) string { return r.GroupID }),
	kmsg.DeleteShareGroupOffsets: shareOffsetsRoute(func(r *kmsg.DeleteShareGroupOffsetsRequest) string { return r.GroupID }),
	kmsg.OffsetFetch:             groupRoute(offsetsCode, fetchedGroup),

	kmsg.InitProducerID:     producerRoute(ofTransaction, func(r *kmsg.InitProducerIDRequest) string { return *r.TransactionalID }),
	kmsg.AddPartitionsToTxn: producerRoute(ofTransaction, extendedTransaction),
	kmsg.AddOffsetsToTxn:    producerRoute(ofTransaction, func(r *kmsg.AddOffsetsToTxnRequest) string { return r.TransactionalID }),
	kmsg.EndTxn:             producerRoute(ofTransaction, func(r *kmsg.EndTxnRequest) string { return r.TransactionalID }),
	kmsg.TxnOffsetCommit:    producerRoute(ofGroup, func(r *kmsg.TxnOffsetCommitRequest) string { return r.Group }),
}

func groupRoute[Q kmsg.Request](code codeReader, name func(Q) string) coordinatorRoute {
	return coordinatorRoute{func(r kmsg.Request) coordinated { return coordinated{ofGroup, name(r.(Q))} }, classGroup, code, group.Refuse}
}

func producerRoute[Q kmsg.Request](kind int8, name func(Q) string) coordinatorRoute {
	return coordinatorRoute{func(r kmsg.Request) coordinated { return coordinated{kind, name(r.(Q))} }, classTransaction, transactionCode, refuseTransaction}
}

func fetchedGroup(req *kmsg.OffsetFetchRequest) string {
	if req.Version >= 8 && len(req.Groups) > 0 {
		return req.Groups[0].Group
	}
	return req.Group
}

func extendedTransaction(req *kmsg.AddPartitionsToTxnRequest) string {
	if len(req.Transactions) > 0 {
		return req.Transactions[0].TransactionalID // the node refuses a request with more
	}
	return req.TransactionalID
}

// routeOf is whose coordinator gets a request, on which link, and how long its answer may take.
func routeOf(req kmsg.Request) (coordinated, class, time.Duration) {
	route, limit := coordinatorRoutes[kmsg.Key(req.Key())], groupLimit
	switch req := req.(type) { // these two wait for other members
	case *kmsg.JoinGroupRequest:
		limit = time.Duration(max(req.SessionTimeoutMillis, req.RebalanceTimeoutMillis, 0))*time.Millisecond + joinLimit
	case *kmsg.SyncGroupRequest:
		limit = syncLimit
	}
	return route.of(req), route.class, limit
}

// movedGroup says whether a node means that it does not coordinate a group.
func movedGroup(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code
}

// groupCode is the error in a node's answer to a request about one group, or the
// first one of a partition.
func groupCode(req kmsg.Request, body []byte) int16 {
	return coordinatorRoutes[kmsg.Key(req.Key())].code(req, body)
}

// leadingCode reads a code that begins the response, or follows the throttle time from a version on.
func leadingCode(throttleFrom int16) codeReader {
	return func(req kmsg.Request, body []byte) int16 {
		at := 0
		if req.GetVersion() >= throttleFrom {
			at = 4
		}
		if len(body) < at+2 {
			return 0
		}
		return int16(binary.BigEndian.Uint16(body[at:]))
	}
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
	return coordinatorRoutes[kmsg.Key(req.Key())].refuse(req, err)
}

// coordinatorError is the Kafka error that a client gets when its coordinator could not be asked.
func coordinatorError(err error) *kerr.Error {
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return known
	}
	return kerr.CoordinatorNotAvailable
}
