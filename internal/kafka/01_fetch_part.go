package kafka

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// fetchTopic is a topic as a client named it; its partitions share it.
type fetchTopic struct {
	name  string // "" while the id is not known
	id    [16]byte
	byID  bool // instead of by name: from version 13 on
	round uint32
	err   error

	pass   uint64 // in which denied was decided
	denied error
}

// authorize decides anew in each pass, so that a revocation also reaches a fetch that waits, and
// the partitions that a session remembers.
func (t *fetchTopic) authorize(x *exchange, pass uint64) error {
	if t.pass == pass || t.byID && t.name == "" {
		return t.denied
	}
	if t.pass, t.denied = pass, x.topic(t.name); t.denied == nil && x.conn.srv.opts.Gate.Check(x.caller) != nil {
		t.denied = kerr.NotLeaderForPartition // the client comes back, and has to log in
	}
	return t.denied
}

func newFetchTopic(version int16, t *kmsg.FetchRequestTopic) fetchTopic {
	if version >= 13 {
		return fetchTopic{id: t.TopicID, byID: true}
	}
	return fetchTopic{name: t.Topic}
}

// resolve finds the topic, once in each round of looking. A session's topic that
// was deleted, and may have been created anew since, is told from one that was
// never known.
func (t *fetchTopic) resolve(s *Server, round uint32) error {
	if !t.byID || t.round == round {
		return t.err
	}
	t.round, t.err = round, nil
	info, ok := s.backend.TopicSummaryByID(t.id)
	if ok {
		t.name = info.Name
	} else if t.err = kerr.UnknownTopicID; t.name != "" {
		t.err = kerr.UnknownTopicOrPartition
		if _, again := s.backend.Topic(t.name); again {
			t.err = kerr.InconsistentTopicID
		}
	}
	return t.err
}

// fetchPart is one partition of a fetch, or of a session between its fetches,
// and what the last pass over it found. Whoever has the fetch has it; others
// only ring.
type fetchPart struct {
	topic *fetchTopic
	index int32

	// What the client asks.
	offset    int64
	maxBytes  int32
	epoch     int32 // of the leader that the client believes in; below 0: any
	lastEpoch int32 // of what it read last; below 0: unknown
	committed bool  // it reads with readCommitted

	part    backend.Partition
	refused error // why there is nothing to read: no part

	// What the last pass found.
	err       error
	offsets   backend.Offsets
	data      backend.Data // nil or not empty
	leading   bool         // as a leader, not as a follower
	divergent bool         // the client's log leaves ours at the end of an epoch
	endEpoch  int32
	end       int64
	preferred int32 // the broker to read from instead; -1 for none
	quiet     bool  // there was nothing to read, up to the end
	pending   bool  // its records are being downloaded
	empty     bool  // data has only batches without records
	held      bool  // it was not looked at: its election is under way

	bell    chan struct{} // of the fetch or session
	watched bool          // will be rung, or was
	rung    atomic.Bool   // the watch is over

	// Of a session.
	sentHW, sentStart int64 // what the client was told last
	served            bool  // it is being given records
	forgotten         bool
}

func (p *fetchPart) init(t *fetchTopic, rp *kmsg.FetchRequestTopicPartition) {
	p.topic, p.index = t, rp.Partition
	p.sentHW, p.sentStart, p.preferred = -1, -1, -1
	p.ask(rp)
}

// ask takes over what the client wants.
func (p *fetchPart) ask(rp *kmsg.FetchRequestTopicPartition) {
	p.offset, p.maxBytes = rp.FetchOffset, rp.PartitionMaxBytes
	p.epoch, p.lastEpoch = rp.CurrentLeaderEpoch, rp.LastFetchedEpoch
	p.quiet = false
}

// resolve finds the partition.
func (p *fetchPart) resolve(s *Server, round uint32) {
	err := p.topic.resolve(s, round)
	var part backend.Partition
	if err == nil {
		part, err = s.partition(p.topic.name, p.index)
	}
	if err != nil {
		part = nil
	}
	if part != p.part {
		p.unwatch()
		p.part, p.quiet = part, false
	}
	p.refused = err
}

// still says that nothing has changed since the last pass, which found nothing.
func (p *fetchPart) still() bool {
	if p.watched && p.rung.Load() {
		p.watched = false
		p.rung.Store(false)
		return false
	}
	return p.watched && p.quiet && p.leading // a follower's reader shows itself each time
}

// leaveAlone is read for a partition whose election is under way.
func (p *fetchPart) leaveAlone() {
	p.err, p.data, p.divergent, p.leading, p.preferred, p.quiet = kerr.NotLeaderForPartition, nil, false, false, -1, false
	p.offsets, _ = p.part.Offsets()
}

// read looks at the partition.
func (p *fetchPart) read(op *fetchOp, maxBytes int, minOne bool) {
	p.err, p.data, p.divergent, p.leading, p.preferred, p.quiet = nil, nil, false, true, -1, false
	p.committed = op.req.IsolationLevel == readCommitted
	p.empty = false
	reading := backend.Reading{Offset: p.offset, MaxBytes: maxBytes, MinOne: minOne, Room: op.askRoom, Committed: p.committed}
	// A backup asks for offsets N and N-1 together, and takes records for N-1 alone as proof of the end.
	if p.pending = op.missed != nil && op.missed[topicPartition{p.topic.name, p.index}]; p.pending {
		reading.MaxBytes, reading.MinOne = 0, false
	}
	if p.epoch >= 0 || p.lastEpoch >= 0 {
		p.offsets, p.err = leading(p.part, p.epoch)
	}
	if p.err == nil && p.lastEpoch >= 0 {
		p.diverges()
	}
	if p.err == nil && !p.divergent && op.roams() {
		if p.sendElsewhere(op); p.preferred >= 0 {
			return
		}
	}
	if p.err == nil && !p.divergent {
		p.data, p.offsets, p.err = p.part.Read(reading)
	}
	if p.err != nil && op.anyReplica() && p.lastEpoch < 0 && errors.Is(p.err, kerr.NotLeaderForPartition) {
		p.leading, reading.Follower = false, true
		p.data, p.offsets, p.err = p.part.Read(reading)
	}
	if p.err != nil && errors.Is(p.err, backend.ErrPending) {
		if op.missed == nil {
			op.missed = make(map[topicPartition]bool)
		}
		p.err, p.pending, op.missed[topicPartition{p.topic.name, p.index}] = nil, true, true
	}
	if p.leading && p.ahead() && p.part.Confirm() != nil {
		p.err, p.divergent = kerr.NotLeaderForPartition, false // the next one may have that
	}
	if p.err != nil && p.leading {
		p.offsets, p.leading = p.part.Offsets() // else a watch would find at once that they changed
	}
	if p.data != nil && (p.err != nil || p.data.Len() == 0) {
		p.data.Release()
		p.data = nil
	}
	if p.data != nil {
		p.readOnToRecord(reading, op.s.opts.Limits.MaxFetchBytes)
	}
	p.quiet = p.err == nil && !p.divergent && p.offset >= p.readable()
}

// readCommitted is the isolation level that hides open and aborted transactions.
const readCommitted = 1

// readable is where the client's reads end for now.
func (p *fetchPart) readable() int64 {
	if p.committed {
		return p.offsets.LastStable
	}
	return p.offsets.HighWatermark
}

// ahead says that the client is to be told to go back, or to begin anew, because it knows of
// more than this leader.
func (p *fetchPart) ahead() bool {
	return errors.Is(p.err, kerr.OffsetOutOfRange) && (p.offset > p.offsets.HighWatermark || p.lastEpoch > p.offsets.Epoch) ||
		p.divergent && p.lastEpoch >= p.offsets.Epoch
}

// diverges compares what the client read last with our epochs (KIP-595).
func (p *fetchPart) diverges() {
	e, end, err := p.part.EpochEnd(p.lastEpoch)
	switch {
	case err != nil:
		p.err = err
	case e < 0 || end < 0:
		p.err = kerr.OffsetOutOfRange // that far back we know nothing
	case e < p.lastEpoch || end < p.offset:
		p.divergent, p.endEpoch, p.end = true, e, end
	}
}

// urgent says whether the client must know what was found at once.
func (p *fetchPart) urgent() bool {
	return p.divergent || p.preferred >= 0 || p.err != nil && !errors.Is(p.err, kerr.OffsetNotAvailable)
}

func (p *fetchPart) storageFailed() bool { return errors.Is(p.err, kerr.KafkaStorageError) }

// more says whether there are records behind those that were read.
func (p *fetchPart) more() bool {
	next := p.offset
	if p.data != nil {
		next = p.data.Next()
	}
	return p.err == nil && !p.divergent && p.preferred < 0 && !p.pending && next < p.readable()
}

// failure is the partition's error, if any.
func (p *fetchPart) failure() error {
	if p.topic.denied != nil {
		return p.topic.denied
	}
	if p.refused != nil {
		return p.refused
	}
	return p.err
}

// news says whether a session's client has to be told of the partition. As in
// Kafka: records, an error, another high watermark or log start, another place
// to read from, a divergence.
func (p *fetchPart) news() bool {
	return p.data != nil || p.failure() != nil || p.divergent || p.preferred >= 0 ||
		p.sentHW != p.offsets.HighWatermark || p.sentStart != p.offsets.Start
}

// told notes what the client knows now. After an error it knows nothing.
func (p *fetchPart) told() {
	p.sentHW, p.sentStart = p.offsets.HighWatermark, p.offsets.Start
	if p.failure() != nil {
		p.sentHW, p.sentStart = -1, -1
	}
}

// watch has the partition ring from now on, if something has changed since the
// last pass at once.
func (p *fetchPart) watch(bell chan struct{}) {
	if p.part != nil && !p.watched {
		p.bell, p.watched = bell, true
		p.part.Watch(p, p.offsets, p.leading)
	}
}

func (p *fetchPart) unwatch() {
	if p.watched {
		if !p.rung.Load() {
			p.part.Unwatch(p)
		}
		p.watched = false
		p.rung.Store(false)
	}
}

// Ring implements Watcher.
func (p *fetchPart) Ring() {
	p.rung.Store(true)
	signal(p.bell)
}
