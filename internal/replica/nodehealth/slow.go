package nodehealth

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// A disk that is merely slow answers, and makes every partition that its node
// leads as slow. Nodes tell each other how long their logs' writes take; one that
// is much slower than most others, under a load like theirs, leads nothing until
// that is over. When most are slow none is the odd one, and all go on.

const (
	slowCheck  = time.Second
	slowWindow = 5 * time.Second // that a median is taken over
	// slowEnter is how long the disk must be slow without a break.
	slowEnter = 5 * time.Second
	// slowFactor times the others' latency, and slowLeast, is slow; below
	// wellFactor times the others', or below wellMost, is well.
	slowFactor = 10
	slowLeast  = 20 * time.Millisecond
	wellFactor = 3
	wellMost   = slowLeast / 3
	// fewCommits in slowWindow say nothing, unless they took much of it.
	fewCommits   = 20
	fewestSlowly = 3
	// alike: another node counts if it writes no less than one part in so many of
	// what this one does. Batches don't compare: a slow disk gathers large ones.
	alike = 8
	// staleReport is how long a peer's report counts.
	staleReport = 3*slowCheck + slowCheck/2
)

var diskNotice = peercall.JSONNotice[diskReport](peercall.KindDisk)

// diskReport is what a node says of the writes to its log.
type diskReport struct {
	Commits int   `json:"commits"`   // in slowWindow
	Median  int64 `json:"median_ns"` // of a write with its fsync
	Bytes   int64 `json:"bytes"`     // written in slowWindow
	Slow    bool  `json:"slow"`      // it hands its leaderships over for that
	// Behind is how far the worst of the receiver's replicas is behind what the
	// sender leads; less than leastLag is 0.
	Behind int64 `json:"behind_ms,omitempty"`
	// Closed are the nodes that refuse Kafka clients: the sender, and the peers that have told it so themselves.
	Closed []int32 `json:"closed,omitempty"`

	health.Condition
}

// says whether there was enough to tell.
func (d diskReport) says() bool {
	busy := time.Duration(d.Commits)*time.Duration(d.Median) > slowWindow/4
	return d.Median > 0 && (d.Commits >= fewCommits || busy && d.Commits >= fewestSlowly)
}

// slowJudge decides whether the own disk is the slow one.
type slowJudge struct {
	recovery time.Duration // Config.SlowDiskRecovery

	slow  bool
	since time.Time // since when what is seen speaks for a change; zero: it does not
}

// look takes in what is known at a time, and says whether slow has changed. nodes
// are all that are known, this one among them; others are the median that was
// compared with, 0 for none.
func (j *slowJudge) look(now time.Time, own diskReport, peers []diskReport, nodes int) (changed bool, others time.Duration) {
	slow := 1 // with this one
	var medians []int64
	for _, p := range peers {
		if p.Slow {
			slow++
		}
		if p.says() && p.Bytes >= own.Bytes/alike {
			medians = append(medians, p.Median)
		}
	}
	if len(medians) > 0 {
		// The upper median: with as many slow peers as quick ones it is a slow one's.
		slices.Sort(medians)
		others = time.Duration(medians[len(medians)/2])
	}
	took := time.Duration(own.Median)
	speaks, patience := own.says() && others > 0 && took > slowFactor*others && took > slowLeast && 2*slow < nodes, slowEnter
	if j.slow { // a few quick writes count, or a lightly loaded node would never recover
		if own.Commits == 0 {
			return false, others
		}
		speaks, patience = took < max(wellFactor*others, wellMost), j.recovery
	}
	switch {
	case !speaks:
		j.since = time.Time{}
	case j.since.IsZero():
		j.since = now
	case now.Sub(j.since) >= patience:
		j.slow, j.since = !j.slow, time.Time{}
		return true, others
	}
	return false, others
}

// slowDisk is what a node knows of the disks' latencies. Its zero value is ready.
type slowDisk struct {
	median atomic.Int64 // nanoseconds, the own
	slow   atomic.Bool

	mu    sync.Mutex
	peers map[int32]heardReport
}

type heardReport struct {
	diskReport
	at time.Time
}

// milliseconds is what the node says of a slow disk in etcd: in two digits, so
// that it is not rewritten all the time.
func (s *slowDisk) milliseconds() int64 {
	if !s.slow.Load() {
		return 0
	}
	return max(cluster.Round(s.median.Load()/int64(time.Millisecond)), 1)
}

// store replaces a peer's last report.
func (s *slowDisk) store(from int32, report diskReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers == nil {
		s.peers = make(map[int32]heardReport)
	}
	s.peers[from] = heardReport{diskReport: report, at: time.Now()}
}

// fresh are the reports that count.
func (s *slowDisk) fresh(now time.Time) (reports []diskReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.peers {
		if now.Sub(r.at) > staleReport {
			delete(s.peers, node)
			continue
		}
		reports = append(reports, r.diskReport)
	}
	return reports
}

// conditions are those of the peers whose reports count.
func (s *slowDisk) conditions(now time.Time) map[int32]health.Condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[int32]health.Condition, len(s.peers)+1)
	for node, r := range s.peers {
		if now.Sub(r.at) <= staleReport {
			all[node] = r.Condition
		}
	}
	return all
}

// behind is how far the peers have said lately that this node's replicas are.
func (s *slowDisk) behind(now time.Time) map[int32]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	told := make(map[int32]time.Duration, len(s.peers))
	for node, r := range s.peers {
		if now.Sub(r.at) <= staleReport {
			told[node] = time.Duration(min(max(r.Behind, 0), 1<<40)) * time.Millisecond
		}
	}
	return told
}

// watchSlowDisk compares the own disk with the others until ctx ends.
func (m *Monitor) watchSlowDisk(ctx context.Context) {
	tick := time.NewTicker(slowCheck)
	defer tick.Stop()
	var (
		judge   = slowJudge{recovery: m.SlowDiskRecovery}
		written []uint64 // since the start, at each of the last checks
		own     diskReport
		stalls  stallHistory
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.reportNow:
			if own.Space != nil { // otherwise the rest must be measured first
				own.SetSpace(m.Disks.of(m.Self))
				m.sendReport(own)
				continue
			}
		case <-tick.C:
		}
		m.Watchdog.Beat("disk speed", watchdog.Timeout)
		now := time.Now()
		lat := m.Host.CommitLatency(now.Add(-slowWindow))
		written = append(written, m.Host.WrittenBytes())
		written = written[max(0, len(written)-1-int(slowWindow/slowCheck)):]
		own = diskReport{Commits: lat.Commits, Median: int64(lat.Median), Bytes: int64(written[len(written)-1] - written[0])}
		m.slow.median.Store(own.Median)
		nodes := m.Peers.Peers()
		changed, others := judge.look(now, own, m.slow.fresh(now), len(nodes)+1)
		if changed {
			m.slowChanged(judge.slow, lat.Median, others)
		}
		own.Slow = judge.slow
		write := lat.Median
		if lat.Commits < 2 {
			write = 0
		}
		own.Condition = m.measureCondition(now, write, stalls.percent(now, m.Disks.Scheduler().Stalled()))
		m.measureLags(now)
		m.followUnlisted(now)
		m.sendReport(own)
	}
}

func (m *Monitor) sendReport(own diskReport) {
	m.listing.sending.Lock()
	defer m.listing.sending.Unlock()
	m.sendReportLocked(own)
}

func (m *Monitor) sendReportLocked(own diskReport) {
	m.listing.sent = &own
	own.Closed = m.closedAtFirstHand(time.Now())
	for _, peer := range m.Peers.Peers() {
		own.Behind = 0
		if b := m.lags.of(peer).behind; b >= leastLag {
			own.Behind = b.Milliseconds()
		}
		diskNotice.Send(m.Host.Net(), own, peer)
	}
}

func (m *Monitor) slowChanged(slow bool, own, others time.Duration) {
	m.slow.slow.Store(slow)
	facts := []any{"dir", m.SlowDir(), "write_and_fsync", own.Round(10 * time.Microsecond), "other_nodes", others.Round(10 * time.Microsecond)}
	if slow {
		m.Logger.Error("the disk is much slower than those of the other nodes; giving up leadership", append(facts, "do", "check the disk")...)
	} else {
		m.Logger.Info("the disk is as fast as the others again; accepting leadership", facts...)
	}
	m.OnSlow(slow)
}

// registerSlowDisk adds the metrics.
func (m *Monitor) registerSlowDisk() error {
	gauges := []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_wal_commit_median_seconds", Help: "Median of a write to the write-ahead log with its fsync, over the last 5 s; 0 when there was none."},
			func() float64 { return time.Duration(m.slow.median.Load()).Seconds() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_slow", Help: "1 while the node leads nothing because its disk is much slower than those of other nodes."},
			func() float64 {
				if m.slow.slow.Load() {
					return 1
				}
				return 0
			}),
	}
	if err := metricset.Register(m.Registerer, gauges...); err != nil {
		return fmt.Errorf("register metrics of the disk's latency: %w", err)
	}
	return nil
}
