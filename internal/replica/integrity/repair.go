package integrity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	repairRetry    = 5 * time.Second
	repairRetryMax = 5 * time.Minute
	// mendPatience is how often a peer is asked that may only be a moment behind.
	mendPatience = 3
	mendPause    = 300 * time.Millisecond
	// damagedTTL is how long what a node said of its damaged replicas counts; it
	// repeats that each second.
	damagedTTL = 5 * time.Second
)

// repairer mends damaged segments of this node's replicas, one at a time: it
// fetches each from another replica, and takes it only if its checksum is that
// which the damaged replica itself has kept. A replica keeps its log and its
// votes meanwhile. What can't be mended now is tried again.
type repairer struct {
	in   *Service
	log  *slog.Logger
	pace *rate.Limiter
	kick chan struct{} // something is to be mended
	news chan struct{} // and the peers are to be told

	one          sync.Mutex              // held while a segment is mended
	placeholders map[corruptSegment]bool // segments that wait for another replica's; guarded by one

	mu              sync.Mutex
	damaged         map[corruptSegment]*corruption
	others          map[int32]corruptReplicas // by node
	reportedCorrupt bool                      // the last list that was sent was not empty

	mended prometheus.Counter
}

type corruptSegment struct {
	id      peers.PartitionID
	replica uint64
	segment int64 // base offset
}

// corruption is a segment that waits to be mended.
type corruption struct {
	id     peers.PartitionID
	err    *seglog.DamageError
	closed *partition.CorruptError // of a replica that could not be opened
	next   time.Time               // of the next try
	retry  pace.Backoff
}

type corruptReplicas struct {
	replicas []uint64
	at       time.Time
}

func (in *Service) newRepairer() (*repairer, error) {
	m := &repairer{
		in: in, log: in.Logger, pace: pace.NewLimiter(in.CatchUpRate), kick: make(chan struct{}, 1), news: make(chan struct{}, 1),
		damaged: make(map[corruptSegment]*corruption), placeholders: make(map[corruptSegment]bool), others: make(map[int32]corruptReplicas),
		mended: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_segments_mended_total", Help: "Corrupt segments of this node that were repaired from another replica."}),
	}
	waiting := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_segments_damaged", Help: "Segments of this node that are known to be corrupt and were not repaired yet."},
		func() float64 {
			m.mu.Lock()
			defer m.mu.Unlock()
			return float64(len(m.damaged))
		})
	if err := metricset.Register(in.Registerer, m.mended, waiting); err != nil {
		return nil, fmt.Errorf("register repair metrics: %w", err)
	}
	return m, nil
}

// add notes damage, and says whether it was not known; closed is set for a replica that
// could not be opened.
func (m *repairer) add(id peers.PartitionID, replica uint64, segment int64, err *seglog.DamageError, closed *partition.CorruptError) (news bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := corruptSegment{id, replica, segment}
	if d := m.damaged[key]; d != nil {
		d.closed = closed
		return false
	}
	m.damaged[key] = &corruption{id: id, err: err, closed: closed, retry: pace.Backoff{Min: repairRetry, Max: repairRetryMax}}
	for _, c := range []chan struct{}{m.kick, m.news} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
	return true
}

// run mends what is damaged until ctx ends.
func (m *repairer) run(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.kick:
		case <-tick.C:
		}
		for key, d := range m.due(time.Now()) {
			if ctx.Err() == nil {
				m.try(ctx, key, d)
			}
		}
	}
}

// announce tells the peers of damage at once, and again while there is some, until ctx
// ends: to mend it may take long.
func (m *repairer) announce(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		m.reportCorrupt()
		select {
		case <-ctx.Done():
			return
		case <-m.news:
		case <-tick.C:
		}
	}
}

func (m *repairer) due(now time.Time) map[corruptSegment]corruption {
	m.mu.Lock()
	defer m.mu.Unlock()
	var due map[corruptSegment]corruption
	for key, d := range m.damaged {
		if now.Before(d.next) {
			continue
		}
		if due == nil {
			due = make(map[corruptSegment]corruption)
		}
		due[key] = *d
	}
	return due
}

// try mends one segment, or says why it can't be and when it is tried again.
func (m *repairer) try(ctx context.Context, key corruptSegment, d corruption) {
	if !m.in.Replicas.Holds(key.replica, d.id) {
		m.forget(key) // the replica was removed
		return
	}
	began := time.Now()
	mended, from, err := m.repair(ctx, d.id, key, d.closed)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		jobs.Repair.Report(m.in.Board, key, jobs.Failure{Err: fmt.Errorf("%s: %s: %w", d.err.File, d.err.Reason, err), While: func() bool { return m.in.Replicas.Holds(key.replica, d.id) }})
		m.log.Error("cannot repair a corrupt segment from the other replicas, retrying", "do", "bring back a node that has an intact copy; until then this replica is out of sync",
			"topic_id", d.id.TopicID, "partition", d.id.Index, "replica", key.replica,
			"file", d.err.File, "byte", d.err.Offset, "reason", d.err.Reason, "retry_in", d.retry.Peek(), "err", err)
		m.mu.Lock()
		if now := m.damaged[key]; now != nil {
			now.next = time.Now().Add(now.retry.Next())
		}
		m.mu.Unlock()
		return
	}
	m.forget(key)
	if mended {
		m.log.Info("repaired a corrupt segment", "do", "remove the corrupt copy from the replica's directory when you no longer need it",
			"topic_id", d.id.TopicID, "partition", d.id.Index, "replica", key.replica,
			"file", d.err.File, "byte", d.err.Offset, "from_node", from, "for", time.Since(began).Round(time.Millisecond))
	}
	if d.closed != nil {
		m.in.Replicas.Retry(key.replica)
		m.one.Lock()
		again := m.placeholders[key]
		delete(m.placeholders, key)
		m.one.Unlock()
		if again {
			m.add(d.id, key.replica, key.segment, d.err, nil)
		}
	}
}

func (m *repairer) forget(key corruptSegment) {
	jobs.Repair.Note(m.in.Board, key, nil)
	m.mu.Lock()
	delete(m.damaged, key)
	m.mu.Unlock()
}

// repair asks the other replicas of a partition, one after the other.
func (m *repairer) repair(ctx context.Context, id peers.PartitionID, key corruptSegment, closed *partition.CorruptError) (mended bool, from int32, err error) {
	m.one.Lock()
	defer m.one.Unlock()
	peers := m.peersOf(id, key.replica)
	if len(peers) == 0 { // somebody may have put the right file back, or nobody needs it any more
		_, err := m.from(id, key, closed, func(int64, []byte, int64) (int, error) {
			return 0, errors.New("the partition has no other replica")
		})
		return false, 0, err
	}
	for round := range mendPatience {
		var errs []error
		for _, r := range peers {
			q := segmentRequest{TopicID: id.TopicID, Partition: id.Index, Replica: r.ID}
			if closed != nil {
				q.Last, q.Generation = &closed.Segment.LastOffset, closed.Segment.Generation
			} else if p, err := m.in.replica(id.TopicID, id.Index, key.replica); err == nil {
				q.Generation = p.Storage().Segment(key.segment).Generation
			}
			mended, err = m.from(id, key, closed, m.in.fetchSegment(ctx, r.Node, q))
			if err == nil {
				if mended {
					m.mended.Inc()
				}
				return mended, r.Node, nil
			}
			errs = append(errs, fmt.Errorf("replica %d on node %d: %w", r.ID, r.Node, err))
			if done, err := m.compacted(ctx, id, key, closed, r, q); err != nil {
				errs = append(errs, fmt.Errorf("replica %d on node %d: %w", r.ID, r.Node, err))
			} else if done {
				return !m.placeholders[key], r.Node, nil
			}
		}
		err = errors.Join(errs...)
		if round < mendPatience-1 && pace.Sleep(ctx, mendPause) != nil {
			break
		}
	}
	return false, 0, err
}

func (m *repairer) from(id peers.PartitionID, key corruptSegment, closed *partition.CorruptError, fetch seglog.Fetch) (bool, error) {
	if closed != nil {
		r := m.in.Replicas
		err := partition.RepairClosed(r.Fs, m.in.Ledger, closed.Dir, closed.Segment, fetch)
		if errors.Is(err, errLetGo) {
			m.log.Info("a corrupt segment is below the other replicas' log start; opening the replica without it", "replica", key.replica, "segment", key.segment)
			m.placeholders[key] = closed.Active // the others may have its later part
			return false, r.MakePlaceholder(closed)
		}
		return true, err
	}
	p, err := m.in.replica(id.TopicID, id.Index, key.replica)
	if err != nil {
		return false, err
	}
	return p.Storage().Repair(key.segment, fetch)
}

// peersOf returns a partition's other replicas, those on living nodes first.
func (m *repairer) peersOf(id peers.PartitionID, replica uint64) []cluster.Replica {
	v := m.in.Store.View()
	topic, _, ok := v.TopicByID(id.TopicID)
	if !ok {
		return nil
	}
	peers := slices.Clone(v.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: id.Index}).Replicas)
	peers = slices.DeleteFunc(peers, func(r cluster.Replica) bool { return r.ID == replica || r.Node == m.in.Self })
	slices.SortStableFunc(peers, func(a, b cluster.Replica) int {
		switch x, y := m.in.Peers.Alive(a.Node), m.in.Peers.Alive(b.Node); {
		case x && !y:
			return -1
		case y && !x:
			return 1
		}
		return 0
	})
	return peers
}

// repairSegment has a segment of this node's mended now, because an operator
// wants that.
func (in *Service) repairSegment(ctx context.Context, r segmentRequest) (repairReply, error) {
	id := peers.PartitionID{TopicID: r.TopicID, Index: r.Partition}
	p, err := in.replica(r.TopicID, r.Partition, r.Replica)
	if err != nil {
		return repairReply{}, err
	}
	mended, _, err := in.repairer.repair(ctx, id, corruptSegment{id, r.Replica, r.Segment}, nil)
	key := corruptSegment{id, r.Replica, r.Segment}
	if err != nil {
		file := partition.SegmentFile(p.Dir(), r.Segment, p.Storage().Segment(r.Segment).Generation)
		in.repairer.add(id, r.Replica, r.Segment, &seglog.DamageError{File: file, Reason: "found by a verification"}, nil)
		return repairReply{}, err
	}
	in.repairer.forget(key)
	return repairReply{Mended: mended}, nil
}

// reportCorrupt sends the peers this node's corrupt replicas, so that they do not count them as in sync.
// Once the last one is repaired, it sends one empty list.
func (m *repairer) reportCorrupt() {
	m.mu.Lock()
	replicas := m.ownLocked()
	due := len(replicas) > 0 || m.reportedCorrupt
	m.reportedCorrupt = len(replicas) > 0
	m.mu.Unlock()
	if due {
		corruptNotice.Send(m.in.Host.Net(), replicas, m.in.Peers.Peers()...)
	}
}

func (m *repairer) ownLocked() []uint64 {
	var replicas []uint64
	for key := range m.damaged {
		if !slices.Contains(replicas, key.replica) {
			replicas = append(replicas, key.replica)
		}
	}
	return replicas
}

// handleCorrupt replaces the list of a peer's corrupt replicas.
func (m *repairer) handleCorrupt(from int32, replicas []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others[from] = corruptReplicas{replicas: replicas, at: time.Now()}
}

// isCorrupt says whether a replica, here or elsewhere, is known to be damaged.
func (m *repairer) isCorrupt(replica uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.ownLocked(), replica) {
		return true
	}
	for _, o := range m.others {
		if time.Since(o.at) < damagedTTL && slices.Contains(o.replicas, replica) {
			return true
		}
	}
	return false
}
