package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fetch (key 1)
//
//	2-3  advertised, since librdkafka looks for them, and refused with
//	     UNSUPPORTED_VERSION: message formats before magic 2
//	4    record batches; isolation level; 3 brought max_bytes
//	7    sessions (KIP-227): 01_fetch_session.go
//	9    the client's leader epoch is checked (KIP-320)
//	11   rack and preferred read replica (KIP-392): 01_fetch_replica.go
//	12   flexible; divergence by the last fetched epoch (KIP-595)
//	13   topic ids
//	15   the replica id is a tag (KIP-903)
//	16   the current leader with NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH (KIP-951)
//	18   the follower's high watermark, which consumers don't have
//
// Bytes (KIP-74): partitions are served in the request's order, those of a
// session in an order in which whoever was given records comes last the next
// time. The first that has data gives at least one batch, however large; apart
// from that neither partition_max_bytes, max_bytes nor our own limit is passed.
// Batches without records do not count as that one: 01_fetch_empty.go.
//
// Waiting: with less than min_bytes over all partitions and no error the request
// is parked until something changes (01_fetch_wait.go), at most for max_wait. Whole
// batches seldom add up to min_bytes, so records that a limit or the end of a segment
// keeps back for the next request count as enough, once there are some to give. As
// in Kafka, an unknown topic does not cut the wait short as long as there are
// partitions to wait for: clients would come back at once. A partition whose election
// is under way is waited for a moment (settle.go), whatever max_wait and min_bytes say.
//
// Tiered storage: a partition whose records are being downloaded counts as one that has
// none yet. KAFKA_STORAGE_ERROR waits up to storageBackoff, unless other partitions have enough.
var fetchAPI = declaration{
	handler:  dataPath((*Server).fetch),
	versions: versions(2, 18),
	shape: mustShape("4@0-14 4 4 4@3+ 1@4+ 4@7+ 4@7+ [{ s@0-12 16@13+ [{ 4 4@9+ 8 4@12+ 8@5+ 4 }] }] " +
		"[{ s@0-12 16@13+ [4] }]@7+ s@11+ <1: 4 8>"),
	area:     recordsArea,
	rule:     rule{topic: auth.Read},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4@1+ 2@7+ 4@7+ [{ s@0-12 16@13+ [{ 4 2 8 8@4+ 8@5+ [{ 8 8 }]@4+ 4@11+ y <0: 4 8> <1: 4 4> <2: 8 4> }] }] (0: [{ 4 s 4 s }])"),
	frame:         pooledFrame,
	byteQuota:     auth.ConsumerByteRate,
}

// fetchOp is a Fetch request under way. One goroutine at a time has it.
type fetchOp struct {
	s        *Server
	x        *exchange
	req      *kmsg.FetchRequest
	parts    []*fetchPart  // in the order of service
	bell     chan struct{} // rung by the parts that are watched
	maxBytes int           // what the client and our limits allow
	minBytes int
	grant    grant
	askRoom  func(int) bool // of the grant
	empty    int            // of what it holds, the bytes of partitions that have only batches without records

	held     bool             // the last pass left a partition alone whose election is under way
	more     bool             // the last pass left records behind that can be read
	hasty    bool             // elections are not waited for any more
	late     bool             // max_wait is over
	cramped  bool             // memory is not waited for any more
	hurry    chan struct{}    // closed when another owner needs the request's memory; may be nil
	election <-chan time.Time // the end of the wait for elections; nil until there is one
	backoff  <-chan time.Time // the end of the wait after a storage error or empty batches; nil until there is one

	session      *fetchSession // that this request goes on with; its parts and bell are the op's meanwhile
	opensSession bool          // a session is to be made of the partitions
	quota        fetchQuota
	racks        map[int32]string
	missed       map[topicPartition]bool // the partitions that wait for a download in this pass

	// The usual request has one partition. It uses these, and so needs no further allocations.
	singlePart  fetchPart
	singleTopic [1]fetchTopic
	singleList  [1]*fetchPart
}

func (s *Server) fetch(ctx context.Context, x *exchange, req *kmsg.FetchRequest) {
	op := &fetchOp{
		s: s, x: x, req: req, grant: grant{x: x}, quota: x.fetchQuota(),
		maxBytes: min(int(max(req.MaxBytes, 0)), s.opts.Limits.MaxFetchBytes),
	}
	op.askRoom = op.grant.room
	op.minBytes = min(int(req.MinBytes), op.maxBytes)
	if x.version >= 7 {
		switch req.SessionEpoch {
		case sessionInitial, sessionFinal:
			s.sessions.removeOwn(req.SessionID, ownerOf(x.caller)) // a full fetch ends the session that it names
			op.opensSession = req.SessionEpoch == sessionInitial && op.refusal() == nil
		default:
			op.resume(ctx)
			return
		}
	}
	op.lookup()
	op.run(ctx)
}

// run answers the request now, or has it wait. Waiting in the connection's writer saves a goroutine, the
// growth of its stack, and a hand-over of the response.
func (op *fetchOp) run(ctx context.Context) {
	if op.ready() {
		return
	}
	wait := func() { op.wait(ctx) }
	if !op.x.conn.queue.delegate(wait) {
		op.x.conn.wg.Go(wait)
	}
}

// ready answers, unless the request has to wait.
func (op *fetchOp) ready() bool {
	if op.pass() || !op.mustWait() && !op.mayWait() {
		op.answer()
		return true
	}
	op.release()
	return false
}

// mayWait reports whether the client lets the request wait, and there is a partition to wait for.
func (op *fetchOp) mayWait() bool { return op.req.MaxWaitMillis > 0 && op.waitable() }

// refusal is the error that concerns all partitions, if any.
func (op *fetchOp) refusal() error {
	switch {
	case op.x.version < 4:
		return kerr.UnsupportedVersion
	case op.replicaID() >= 0:
		return kerr.InvalidRequest // replicas don't fetch here
	}
	return nil
}

// lookup fills op.parts with the partitions of a request that continues no session.
func (op *fetchOp) lookup() {
	if op.opensSession {
		op.parts = op.distinct()
		return
	}
	n := 0
	for i := range op.req.Topics {
		n += len(op.req.Topics[i].Partitions)
	}
	refused := op.refusal()
	var all []fetchPart
	op.parts = op.singleList[:0]
	if n > 1 {
		all = make([]fetchPart, n)
		op.parts = make([]*fetchPart, 0, n)
	}
	topics := op.topics()
	for ti := range op.req.Topics {
		t := &op.req.Topics[ti]
		for pi := range t.Partitions {
			p := &op.singlePart
			if n > 1 {
				p = &all[len(op.parts)]
			}
			p.init(&topics[ti], &t.Partitions[pi])
			p.refused = refused
			if refused == nil {
				p.resolve(op.s, firstRound)
			}
			op.parts = append(op.parts, p)
		}
	}
}

// distinct is lookup for a session to be: a partition that is named twice
// counts once, as it was named last.
func (op *fetchOp) distinct() (parts []*fetchPart) {
	seen := make(map[partKey]*fetchPart)
	topics := op.topics()
	for ti := range op.req.Topics {
		t := &op.req.Topics[ti]
		for pi := range t.Partitions {
			rp := &t.Partitions[pi]
			key := keyOf(op.x.version, t.Topic, t.TopicID, rp.Partition)
			if p := seen[key]; p != nil {
				p.ask(rp)
				continue
			}
			p := &fetchPart{}
			p.init(&topics[ti], rp)
			p.resolve(op.s, firstRound)
			seen[key] = p
			parts = append(parts, p)
		}
	}
	return parts
}

// firstRound is that in which the topics of a request are looked for.
const firstRound = 1

// topics are those of the request, not looked for yet.
func (op *fetchOp) topics() []fetchTopic {
	topics := op.singleTopic[:]
	if n := len(op.req.Topics); n != 1 || op.opensSession { // a session outlives the request
		topics = make([]fetchTopic, n)
	}
	for i := range topics {
		topics[i] = newFetchTopic(op.x.version, &op.req.Topics[i])
	}
	return topics
}

// waitable says whether there is a partition to wait for.
func (op *fetchOp) waitable() bool {
	for _, p := range op.parts {
		if p.part != nil {
			return true
		}
	}
	return false
}

// pass reads every partition. It returns true when the request need not wait:
// there is enough, or something that the client must know at once.
// It reads no more than its memory (grant.go) and its client's quota allow.
func (op *fetchOp) pass() bool {
	allowed := op.quota.limit(op.maxBytes)
	total, urgent := op.readAll(op.grant.begin(allowed), !op.quota.denied)
	op.grant.settle(total)
	if op.held || op.lacksRoom() && !urgent {
		return false
	}
	useful := total - op.empty
	return urgent || op.quota.denied || useful >= min(op.minBytes, allowed) || useful > 0 && op.more
}

// lacksRoom reports whether the last pass has found a batch for which the fetch waits for memory.
func (op *fetchOp) lacksRoom() bool { return op.grant.needs > 0 && !op.cramped }

// mustWait reports whether the fetch waits whatever its max_wait says.
func (op *fetchOp) mustWait() bool { return op.held || op.lacksRoom() }

// readAll reads at most maxBytes, and beyond that for the sake of the first
// batch if minOne.
func (op *fetchOp) readAll(maxBytes int, minOne bool) (total int, urgent bool) {
	op.held = false
	op.more = false
	pass := op.s.passes.Add(1)
	op.missed = nil
	op.empty = 0
	for _, p := range op.parts {
		if p.topic.authorize(op.x, pass) != nil {
			urgent = true
			p.quiet = false
			continue
		}
		if p.refused != nil {
			urgent = urgent || !unknownTopic(codeOf(p.refused))
			continue
		}
		if op.backoff != nil && p.storageFailed() {
			continue // another read could start a new download, and so hide the error for ever
		}
		if p.still() && p.committed == (op.req.IsolationLevel == readCommitted) {
			continue
		}
		if p.held {
			p.resolve(op.s, p.topic.round)
			if p.part == nil {
				p.held = false
				urgent = true
				continue
			}
		}
		p.held = !op.hasty && p.part.Unsettled(p.epoch)
		if p.held {
			p.leaveAlone()
			op.held = true
			continue
		}
		left := max(maxBytes-total, 0)
		p.read(op, min(int(max(p.maxBytes, 0)), left), minOne && total == op.empty)
		if p.data != nil {
			total += p.data.Len()
			if p.empty {
				op.empty += p.data.Len()
			}
		} else if total > 0 && left < int(p.maxBytes) && p.more() {
			maxBytes = total // full: the others are not looked for on the disk
		}
		if op.lacksRoom() { // the others are read after the wait
			maxBytes = total
			minOne = false
		}
		op.more = op.more || p.more()
		urgent = urgent || p.urgent() && !p.storageFailed()
	}
	return total, urgent
}

// release gives up what the last pass read.
func (op *fetchOp) release() {
	op.dropData()
	op.grant.settle(0)
}

func (op *fetchOp) dropData() {
	for _, p := range op.parts {
		if p.data != nil {
			p.data.Release()
			p.data = nil
			p.quiet = false
		}
	}
}

// answer sends the response with what the last pass read, and is done.
func (op *fetchOp) answer() {
	id := int32(0)
	parts := op.parts
	switch {
	case op.session != nil:
		id = op.session.id
		parts = op.session.changed()
	case op.opensSession:
		op.session = op.s.sessions.add(op)
		if op.session != nil {
			id = op.session.id
		}
	}
	op.send(0, id, parts)
	op.end()
}

// fail answers with an error that concerns the request as a whole.
func (op *fetchOp) fail(err error) { op.send(codeOf(err), 0, nil) }

func (op *fetchOp) send(code int16, session int32, parts []*fetchPart) {
	op.quota.charge(op.grant.held)
	head := op.x.begin()
	e := encoder{b: *head, flexible: op.x.flexible}
	cuts := op.encode(&e, code, session, parts)
	*head = e.b
	op.x.finish(head, cuts)
}

// end lets go of what was watched, or of the session. No data is held any more.
func (op *fetchOp) end() {
	if op.session != nil {
		op.session.yield(op.s)
		return
	}
	for _, p := range op.parts {
		p.unwatch()
	}
}
