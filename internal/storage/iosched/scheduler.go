package iosched

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// OpBytes is the cost of one small operation. Rented volumes allow about one for every so many bytes.
	OpBytes = 32 << 10
	// MinBulkRate is what bulk work may always use together, in bytes per second. So may moves in each Direction.
	MinBulkRate = 50 << 20

	// Upkeep runs at upkeepFactor times the log's rate: once for segments, and twice to prepare the
	// log's next file while half of the current one fills.
	upkeepFactor  = 3
	minUpkeepRate = 32 << 20
	// compactionFactor is what compaction reads and writes for each new byte, if it starts when half of a
	// partition is dirty: it reads the dirty half for its keys, then both halves, and writes one.
	compactionFactor = 4
	// maxUpkeepWait bounds how late upkeep notices that it has become urgent.
	maxUpkeepWait = 100 * time.Millisecond
	// burst is how much unused time a lane saves, so that small operations seldom sleep.
	burst = 10 * time.Millisecond
)

// Log is the write-ahead log.
type Log interface {
	// Written counts its bytes so far.
	Written() uint64
	// Slack is how many more bytes it can take before it needs snapshots urgently.
	Slack() int64
}

// A Scheduler is safe for concurrent use. It delays nothing if it is nil or does not Run, or while no
// latencies are observed.
type Scheduler struct {
	// Commits and Appends are what producers wait for: on a leader, and on a voting follower.
	Commits, Appends Latency

	dirtied atomic.Int64 // in this interval

	mu           sync.Mutex
	log          Log
	logRate      int64 // bytes per second; 0 while the foreground is idle
	upkeep, bulk lane
	moves        [2]lane
	credits      [creditKinds]int64 // bytes that are left in this interval
	spreads      spreads
	stalls       stalls
}

// A lane lets work pass at a rate, in the order of arrival.
type lane struct {
	rate int64 // bytes per second; 0 or less: no limit
	used int64 // in this interval
	free time.Time
}

// reserve returns when some bytes will have passed.
func (l *lane) reserve(now time.Time, bytes int64) time.Time {
	if l.used += bytes; l.rate <= 0 || bytes <= 0 {
		return now
	}
	l.free = now.Add(max(l.free.Sub(now), -burst) + timeFor(bytes, l.rate))
	return l.free
}

func timeFor(bytes, rate int64) time.Duration {
	return time.Duration(min(float64(bytes)/float64(rate), 1e6) * float64(time.Second))
}

// Run adapts the rates until ctx ends. Without a log, only bulk work is paced.
func (s *Scheduler) Run(ctx context.Context, log Log) {
	written := func() uint64 { return 0 }
	if log != nil {
		written = log.Written
	}
	g := governor{Floor: MinBulkRate, Latencies: []*Latency{&s.Commits, &s.Appends}}
	for last, before := time.Now(), written(); pace.Sleep(ctx, adjustInterval) == nil; {
		now, total := time.Now(), written()
		logged := int64(total - before)
		perSecond := func(bytes int64) int64 { return int64(float64(bytes) / now.Sub(last).Seconds()) }
		s.mu.Lock()
		s.log = log
		s.credits[followCredit] = logged
		s.credits[compactCredit] = compactionFactor * s.dirtied.Swap(0)
		used := max(s.bulk.used, s.moves[Send].used, s.moves[Receive].used)
		s.setRatesLocked(g.Adjust(now, perSecond(used)), perSecond(logged))
		s.mu.Unlock()
		last, before = now, total
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setRatesLocked(unlimited, 0)
}

func (s *Scheduler) setRatesLocked(bulk, logged int64) {
	for _, l := range [...]*lane{&s.bulk, &s.moves[Send], &s.moves[Receive]} {
		l.rate, l.used = bulk, 0
	}
	s.upkeep.used = 0
	if bulk == unlimited || s.log == nil {
		s.logRate, s.upkeep.rate = 0, unlimited
		return
	}
	s.logRate = max((s.logRate+logged)/2, 1)
	s.upkeep.rate = max(upkeepFactor*s.logRate, minUpkeepRate)
}

// Upkeep paces the writes without which the log cannot go on: segments, and the log's own files. Its
// callers skip it when they run short of memory or room.
func (s *Scheduler) Upkeep(bytes int64) {
	if s == nil {
		return
	}
	s.mu.Lock()
	now := time.Now()
	wait := s.upkeep.reserve(now, bytes).Sub(now)
	if wait > maxUpkeepWait {
		wait, s.upkeep.free = maxUpkeepWait, now.Add(maxUpkeepWait)
	}
	s.mu.Unlock()
	time.Sleep(wait)
}

// Bulk paces work without a deadline, such as scrubbing and repair. limit is the work's own setting, or nil.
// If its rate is negative, the operator has asked for no limit, and the work does not wait.
func (s *Scheduler) Bulk(ctx context.Context, limit *rate.Limiter, bytes int64) error {
	return s.wait(ctx, limit, bytes, noCredit)
}

// Follow is Bulk for work that grows with the load, such as uploads. To keep up, it may
// also pass as many bytes as the log writes.
func (s *Scheduler) Follow(ctx context.Context, limit *rate.Limiter, bytes int64) error {
	return s.wait(ctx, limit, bytes, followCredit)
}

// Dirtied reports that a compacted partition has grown by some bytes.
func (s *Scheduler) Dirtied(bytes int64) {
	if s != nil {
		s.dirtied.Add(bytes)
	}
}

// Compact is Bulk for compaction. To keep up, it may also pass what the bytes of Dirtied will cost it.
func (s *Scheduler) Compact(ctx context.Context, limit *rate.Limiter, bytes int64) error {
	return s.wait(ctx, limit, bytes, compactCredit)
}

// A creditKind says which bytes may pass beside the bulk lane.
type creditKind int

const (
	noCredit creditKind = iota
	followCredit
	compactCredit
	creditKinds
)

func (s *Scheduler) wait(ctx context.Context, limit *rate.Limiter, bytes int64, kind creditKind) error {
	turn := time.Now()
	if lifted := pace.Rate(limit) < 0; s != nil && !lifted {
		s.mu.Lock()
		exempt := min(bytes, s.credits[kind])
		s.credits[kind] -= exempt
		turn = s.bulk.reserve(turn, bytes-exempt)
		s.mu.Unlock()
	}
	if limit != nil {
		if err := pace.Wait(ctx, limit, bytes); err != nil {
			return err
		}
	}
	return sleepUntil(ctx, turn)
}

// A Direction is a node's side of a move.
type Direction int

// The directions of a move.
const (
	Send Direction = iota
	Receive
)

// Move paces the transfer of new replicas. Each direction has the whole BulkRate, so that other work does not prolong a rebuild.
func (s *Scheduler) Move(ctx context.Context, d Direction, bytes int64) error {
	turn := time.Now()
	if s != nil {
		s.mu.Lock()
		turn = s.moves[d].reserve(turn, bytes)
		s.mu.Unlock()
	}
	return sleepUntil(ctx, turn)
}

func sleepUntil(ctx context.Context, turn time.Time) error {
	if left := time.Until(turn); left > 0 {
		return pace.Sleep(ctx, left)
	}
	return context.Cause(ctx)
}

// BulkRate returns the current limit on bulk work in bytes per second; 0 is no limit.
func (s *Scheduler) BulkRate() int64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.bulk.rate, 0)
}

// Light reports whether producers are writing, but so little that upkeep has operations to spare.
func (s *Scheduler) Light() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upkeep.rate == minUpkeepRate
}
