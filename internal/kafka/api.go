package kafka

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// A declaration has all that nodes and gateways know about one Kafka API. It opens the file that is named after the
// API's key, and apis.go lists it. A test refuses a field that is left out, unless it is tagged as optional.
type declaration struct {
	handler  handler       // serves a request, and so determines the key: handler.go
	versions versionRange  // advertised
	shape    []field       // the layout of a request: shape.go
	area     area          // its row in the manual
	rule     rule          // the ACLs that it needs: rules.go
	audit    *auditor      // what it writes to the audit log: audit.go
	route    route         // how a gateway forwards it: route.go
	refusal  *refusal      // its response if no coordinator takes the request
	confirm  confirmation  // whether a group's coordinator confirms that it still leads
	minority *minorityRule // how a node in a minority responds: minority.go

	// responseShape is needed if a gateway decodes the response.
	responseShape []field `optional:"true"`
	// frame is set for the APIs that carry records.
	frame frameUse `optional:"true"`
	// byteQuota names the quota for which a request waits before it is read.
	byteQuota string `optional:"true"`
	// txn is set for the requests of transactional producers.
	txn *txnVersions `optional:"true"`
	// listsAll is set if a small request can ask for all that a node has: listings.go.
	listsAll bool `optional:"true"`
}

// A versionRange includes both of its ends.
type versionRange struct {
	min, max int16
	declared bool // tells version 0 from no decision
}

// never is later than any version.
const never = math.MaxInt16

func versions(lowest, highest int16) versionRange {
	return versionRange{min: lowest, max: highest, declared: true}
}

// An area is a row of the table of APIs in docs/reference/kafka.md.
type area string

const (
	recordsArea        area = "Records"
	consumerGroupsArea area = "Consumer groups"
	shareGroupsArea    area = "Share groups"
	transactionsArea   area = "Transactions"
	securityArea       area = "Security"
	administrationArea area = "Administration"
	alwaysRefusedArea  area = "Advertised, and always refused"
)

// A refusal builds the response to a request that fails as a whole.
type refusal struct {
	request kmsg.Request // a nil pointer of the type that build takes, by which a test finds a wrong one
	build   func(kmsg.Request, *kerr.Error) kmsg.Response
}

var (
	// noRefusal is for an API whose handler, or whose custom route, puts each error into the response itself.
	noRefusal = &refusal{}
	// groupRefusal is for the requests that a group's state machine takes as they are.
	groupRefusal = &refusal{build: group.Refuse}
)

// refusedBy makes a refusal of a function that puts an error code into a response.
func refusedBy[Q kmsg.Request, P kmsg.Response](build func(req Q, code int16) P) *refusal {
	var request Q
	return &refusal{
		request: request,
		build:   func(req kmsg.Request, err *kerr.Error) kmsg.Response { return build(req.(Q), err.Code) },
	}
}

// A confirmation says whether a group's coordinator asks a majority if it still leads, before it responds.
type confirmation int8

const (
	// notForGroups is for a request that no group's coordinator gets.
	notForGroups confirmation = iota + 1
	// confirmLeader is for a response that shows stored state, which a deposed leader would have too old.
	confirmLeader
	// trustLeader is for a response that follows a commit, or that only tells a member to go on.
	trustLeader
)

// A frameUse says what becomes of the buffer that a request was read into. By default the garbage collector
// frees it, so a handler may keep byte slices and tagged fields, which alias it.
type frameUse int8

const (
	// largeFrame is as the default, but may have Limits.MaxRequestBytes.
	largeFrame frameUse = iota + 1
	// pooledFrame is reused once it is decoded. The handler must read neither byte slices nor tagged fields.
	pooledFrame
)
