package kafka

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Destination says where a gateway sends a request.
type Destination int8

const (
	// toGateway is for a request that the gateway's own server handles.
	toGateway Destination = iota + 1
	// ToAnyNode forwards the request to the gateway's home node, and passes the response on.
	ToAnyNode
	// ToCoordinator forwards it to the coordinator of its one group or transactional id.
	ToCoordinator
	// ToCustomRoute splits it, or rewrites its response, by a function in package proxy.
	ToCustomRoute
)

// A route declares how a gateway forwards the requests of an API.
type route struct {
	to Destination
	// repeatable is set if a request changes nothing, so that another node may get it when the first is lost.
	repeatable bool

	// The other fields are for ToCoordinator.

	key       keyReader
	otherwise Destination // of a request that has no key, or several
	errorCode codeReader  // shows the gateway that the coordinator has moved
	// timeout is set if a response waits for other members of the group.
	timeout func(kmsg.Request) time.Duration
}

// A Route says how a gateway forwards one request.
type Route struct {
	To         Destination
	Repeatable bool // another node may get the request when the first is lost

	// The other fields are set with ToCoordinator.

	Key           CoordinatorKey
	Transactional bool          // the request is a producer's, and must not wait for a rebalance
	Timeout       time.Duration // of the response; 0 means the usual one
}

// RouteOf returns the route of a request that the server has accepted.
func RouteOf(req kmsg.Request) Route {
	d := declarationOf(req.Key())
	r := Route{To: d.route.to, Repeatable: d.route.repeatable}
	if r.To != ToCoordinator {
		return r
	}
	key, ok := d.route.key(req)
	if !ok {
		r.To = d.route.otherwise
		return r
	}
	r.Key = key
	r.Transactional = d.txn != nil
	if d.route.timeout != nil {
		r.Timeout = d.route.timeout(req)
	}
	return r
}

// CustomRoutes lists the APIs for which a gateway needs a function of its own.
func CustomRoutes() []kmsg.Key {
	var keys []kmsg.Key
	for _, d := range declarations {
		if d.route.to == ToCustomRoute || d.route.otherwise == ToCustomRoute {
			keys = append(keys, kmsg.Key(d.handler.key))
		}
	}
	return keys
}

// Refuse returns the response to a request for coordinators that fails as a whole.
func Refuse(req kmsg.Request, err *kerr.Error) kmsg.Response {
	resp := declarationOf(req.Key()).refusal.build(req, err)
	resp.SetVersion(req.GetVersion())
	return resp
}

// A CoordinatorKey is a group or a transactional id, as FindCoordinator names it.
type CoordinatorKey struct {
	Type int8
	Name string
}

// The types of a CoordinatorKey.
const (
	GroupKey       = 0
	TransactionKey = 1
)

// A keyReader returns the key of a request, and false unless it has exactly one.
type keyReader func(kmsg.Request) (CoordinatorKey, bool)

// keyIn makes a keyReader for requests that always have one key.
func keyIn[Q kmsg.Request](keyType int8, name func(Q) string) keyReader {
	return func(req kmsg.Request) (CoordinatorKey, bool) {
		return CoordinatorKey{Type: keyType, Name: name(req.(Q))}, true
	}
}

// CoordinatorCode returns the error code in a coordinator's response to a request. It is 0 for a malformed
// response, which is the client's to refuse.
func CoordinatorCode(req kmsg.Request, body []byte) int16 {
	d := declarationOf(req.Key())
	return d.route.errorCode(d, req.GetVersion(), body)
}

// A codeReader finds the error code in the body of a response.
type codeReader func(d *declaration, version int16, body []byte) int16

// leadingCode reads a code that begins the response. From the given version on, the throttle time precedes it.
func leadingCode(throttleVersion int16) codeReader {
	return func(_ *declaration, version int16, body []byte) int16 {
		offset := 0
		if version >= throttleVersion {
			offset = 4
		}
		if len(body) < offset+2 {
			return 0
		}
		return int16(binary.BigEndian.Uint16(body[offset:]))
	}
}

// decodedCode decodes the response to find its code. The declaration needs a responseShape.
func decodedCode[P kmsg.Response](code func(P) int16) codeReader {
	return func(d *declaration, version int16, body []byte) int16 {
		resp := kmsg.ResponseForKey(d.handler.key)
		resp.SetVersion(version)
		if err := d.decodeResponse(resp, body); err != nil {
			return 0
		}
		return code(resp.(P))
	}
}

// MovedCoordinator reports whether a code means that the node does not coordinate the request's key.
func MovedCoordinator(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code
}
