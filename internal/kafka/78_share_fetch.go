package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ShareFetch (key 78) (KIP-932)
//
//	2    a strict record limit (KIP-1206); renewals (KIP-1222)
//
// A request takes its place in a session (78_share_fetch_session.go), commits its acknowledgements
// (79_share_acknowledge.go), and then acquires records (78_share_fetch_acquire.go).
var shareFetchAPI = declaration{
	handler:  dataPath((*Server).shareFetch),
	versions: versions(1, 2),
	shape:    mustShape("s s 4 4 4 4 4 4 1@2+ 1@2+ " + shareTopicsShape + " [{ 16 [4] }]"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Read},
	audit:    notAudited,
	route:    route{to: toGateway},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2 s 4@1+ [{ 16 [{ 4 2 s 2 s { 4 4 } y [{ 8 8 2 }] }] }] [{ 4 s 4 s }]"),
	frame:         pooledFrame,
	byteQuota:     auth.ConsumerByteRate,
}

// maxShareMemberID is the length of a UUID.
const maxShareMemberID = 36

var errShareMemberID = backend.Errorf(kerr.InvalidRequest, "the request needs a member id of 1 to %d characters", maxShareMemberID)

// The values of ShareAcquireMode.
const acquireBatches, acquireRecords = 0, 1

// SharePartition names a partition in a share session.
type SharePartition struct {
	TopicID [16]byte
	Index   int32
}

// A ShareCall is a ShareFetch or ShareAcknowledge request and its outcome.
type ShareCall struct {
	// Request asks for no records if it stands for a ShareAcknowledge, or closes the session.
	Request *kmsg.ShareFetchRequest
	Acks    map[SharePartition][]share.Ack
	// Adds says that the request has added a partition to the session.
	Adds bool
	// Superseded is closed when the session's next request arrives, which ends the wait for records.
	Superseded chan struct{}

	LockMillis int32
	results    map[SharePartition]*ShareResult

	s         *Server
	x         *exchange
	session   *shareSession
	arrived   time.Time
	grant     grant
	quota     fetchQuota
	elsewhere bool // see delivery.Acquired
}

// A ShareResult is what a response says about one partition.
type ShareResult struct {
	Err, AckErr error
	Ranges      []share.Range
	records     *pieces // counted in the server's response memory
}

// Result adds a partition to the response, if it is not there yet.
func (c *ShareCall) Result(p SharePartition) *ShareResult {
	if c.results[p] == nil {
		c.results[p] = new(ShareResult)
	}
	return c.results[p]
}

func (s *Server) shareFetch(ctx context.Context, x *exchange, req *kmsg.ShareFetchRequest) {
	c := &ShareCall{Request: req, Acks: acksOf(req), Superseded: make(chan struct{}), results: map[SharePartition]*ShareResult{}, s: s, x: x, arrived: time.Now()}
	c.grant = grant{x: x}
	c.quota = x.fetchQuota()
	var turn shareTurn
	err := c.validate()
	if err == nil {
		turn, err = s.shareSessions.admit(c)
	}
	c.session = turn.session
	x.conn.wg.Go(func() {
		if err == nil {
			turn.run(func() {
				err = c.serve(ctx)
				if err != nil && req.ShareSessionEpoch == sessionInitial {
					turn.abandon()
				}
			})
		}
		if codeOf(err) == kerr.ShareSessionLimitReached.Code { // clients retry at once
			x.conn.pause(ctx, c.MaxWait())
		}
		c.respond(err)
	})
}

// MaxWait is how long the request may wait for records.
func (c *ShareCall) MaxWait() time.Duration { return min(millis(c.Request.MaxWaitMillis), fetchWait) }

func (c *ShareCall) isFetch() bool { return kmsg.Key(c.x.api.key) == kmsg.ShareFetch }

func (c *ShareCall) validate() error {
	req := c.Request
	if c.s.opts.Forward == nil && (c.s.opts.Shares == nil || !c.s.atLevel(featurelevel.ShareGroups)) {
		return backend.Errorf(kerr.UnsupportedVersion, "share groups need feature level %d: upgrade all nodes, and run raftsman cluster level --raise", featurelevel.ShareGroups)
	}
	if req.GroupID == nil {
		return backend.Errorf(kerr.InvalidRequest, "the request needs a group id")
	}
	switch err := c.x.group(*req.GroupID); {
	case err != nil:
		return err
	case req.MemberID == nil || *req.MemberID == "" || len(*req.MemberID) > maxShareMemberID:
		return errShareMemberID
	case req.IsRenewAck && req.MaxBytes|req.MinBytes|req.MaxRecords|req.MaxWaitMillis != 0:
		return backend.Errorf(kerr.InvalidRequest, "a request that renews locks fetches nothing: set its limits and its wait to 0")
	case req.ShareAcquireMode != acquireBatches && req.ShareAcquireMode != acquireRecords:
		return backend.Errorf(kerr.InvalidRequest, "unknown acquire mode %d: use batch_optimized or record_limit", req.ShareAcquireMode)
	case req.ShareSessionEpoch == sessionInitial && !c.isFetch():
		return backend.Errorf(kerr.InvalidShareSessionEpoch, "only ShareFetch opens a share session")
	case req.ShareSessionEpoch == sessionInitial && len(c.Acks) > 0:
		return backend.Errorf(kerr.InvalidRequest, "the request that opens a share session must have no acknowledgements")
	}
	return nil
}

// serve carries the request out, after the session's earlier ones.
func (c *ShareCall) serve(ctx context.Context) error {
	if req := c.Request; req.ShareSessionEpoch == sessionFinal {
		req.MaxRecords = 0
		req.MaxWaitMillis = 0
		defer c.session.release()
	} else if c.isFetch() {
		if err := c.session.update(c); err != nil {
			return err
		}
	}
	c.session.held.limitWait(c)
	defer c.session.held.add(c)
	if c.s.opts.Forward != nil {
		return c.forward(ctx)
	}
	c.LockMillis = int32(c.s.opts.Shares.LockDuration(c.session.group).Milliseconds())
	if c.isFetch() && c.Request.ShareSessionEpoch != sessionFinal {
		c.begin()
	}
	c.acknowledge()
	if c.Request.MaxRecords > 0 || c.MaxWait() > 0 {
		c.fetch(ctx)
	}
	return nil
}

// lookup finds the local replica of a partition that the caller may read.
func (c *ShareCall) lookup(p SharePartition) (backend.Partition, error) {
	t, ok := c.s.backend.TopicSummaryByID(p.TopicID)
	if !ok {
		return nil, kerr.UnknownTopicID
	}
	return c.s.authorizedPartition(c.x, t.Name, p.Index)
}
