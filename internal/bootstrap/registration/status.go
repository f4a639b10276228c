package registration

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/pkg/election"
)

const (
	// statusPause is the least time between two looks, and so between two writes:
	// others wait for what a node leads and what it has moved.
	statusPause = 200 * time.Millisecond
	statusShare = 20 // and this many times as long as it took
	// LagPause is how old the last write is at least when only who lags has changed.
	LagPause = time.Second
	// sizePause is the same for sizes and room that the balancer would decide otherwise by.
	sizePause = 10 * time.Second
	// sizeRest is the longest pause for sizes and load that have changed less. They
	// always change, and etcd keeps every write until somebody compacts it.
	sizeRest = time.Hour
	// statusTimeout bounds one write.
	statusTimeout = 3 * time.Second
)

// statusPace decides when a status is written: at once what others wait for,
// seldom what they only look at, and nothing while nothing changes.
type statusPace struct {
	status cluster.NodeStatus // as it was written last
	self   cluster.Node
	by     *election.Session
	writer *cluster.StatusWriter // under the lease of writes
	writes *election.Session
	at     time.Time // of the last write
	told   time.Time // of the last one of the status
	begun  time.Time // of the last one with other leaderships
}

// keys says which of a node's keys have to be written.
type keys int

const (
	neither keys = iota
	registration
	both // the status has all partitions that the node leads, and may be large
)

// due says which keys are to be written, and how long that has to wait. newest is
// the revision of the newest assignment of a partition that the node leads: one
// that is unknown to the last status has to be answered, even if nothing else has
// changed.
func (p *statusPace) due(now time.Time, by *election.Session, s cluster.NodeStatus, self cluster.Node, newest int64) (wait time.Duration, what keys) {
	old, last := p.status, p.at
	least := leastChange(self.Capacity)
	switch same := reflect.DeepEqual; {
	case by != p.by:
		return 0, both
	case !same(s.Leads, old.Leads), !same(s.Moving, old.Moving), !same(s.Freed, old.Freed), !same(s.Shards, old.Shards), (len(s.RolledBack) > 0) != (len(old.RolledBack) > 0),
		old.Assignments < newest, self.State != p.self.State:
		wait, what = statusPause, both
	case !same(s.Lagging, old.Lagging), !same(s.RolledBack, old.RolledBack), !same(s.Stateless, old.Stateless), !same(s.Paused, old.Paused):
		wait, what = LagPause, both
	case self.StoreID != p.self.StoreID:
		wait, what = statusPause, registration
	case self.Replicas != p.self.Replicas, self.Security != p.self.Security, self.EtcdMember != p.self.EtcdMember, self.StoreError != p.self.StoreError, (self.SlowDiskMS > 0) != (p.self.SlowDiskMS > 0):
		wait, what = LagPause, registration
	case !same(s.Bytes, old.Bytes) && resized(old.Bytes, s.Bytes, least), !same(s.Growth, old.Growth) && regrown(old, s, least):
		wait, what = sizePause, both
	case matters(self.Room-p.self.Room, p.self.Room, least), matters(self.Capacity-p.self.Capacity, p.self.Room, least):
		wait, what = sizePause, registration
	case self.Staged != p.self.Staged:
		wait, what = sizePause, registration
	case !same(s.Bytes, old.Bytes):
		last, wait, what = p.told, p.rest(p.told), both
	case self.Load != p.self.Load, self.Room != p.self.Room:
		wait, what = p.rest(last), registration
	default:
		return 0, neither
	}
	return max(0, last.Add(wait).Sub(now)), what
}

// rest is how long figures wait that were written last at a time: ever longer, for what
// has grown for long grows little meanwhile.
func (p *statusPace) rest(last time.Time) time.Duration {
	return min(max(last.Sub(p.begun), sizePause), sizeRest)
}

// wrote notes what was written.
func (p *statusPace) wrote(now time.Time, by *election.Session, s cluster.NodeStatus, self cluster.Node, what keys) {
	if what == both {
		if by != p.by || !reflect.DeepEqual(s.Leads, p.status.Leads) {
			p.begun = now
		}
		p.status, p.told = s, now
	}
	p.self, p.by, p.at = self, by, now
}

// resized says whether partitions have grown and shrunk by so much in all that it
// matters, or one by so much that it may not fit where it is moved. A topic's first
// records matter too, because the balancer then spreads it.
func resized(old, now map[string]map[int32]int64, least int64) bool {
	var sum, changed int64
	outgrown := false
	for topic, sizes := range old {
		for index, size := range sizes {
			sum += size
			changed += max(size-now[topic][index], now[topic][index]-size)
		}
	}
	for topic, sizes := range now {
		if hasRecords(sizes) && !hasRecords(old[topic]) {
			return true
		}
		for index, size := range sizes {
			was, known := old[topic][index]
			if !known {
				changed += size
			}
			outgrown = outgrown || size-was > max(was/8, 1<<30)
		}
	}
	return outgrown || matters(changed, sum, least)
}

// regrown says whether the partitions' expected growth has changed by so much that it matters.
func regrown(old, now cluster.NodeStatus, least int64) bool {
	var sum, changed int64
	for topic, sizes := range now.Bytes {
		for index, size := range sizes {
			was := cluster.GrowthOf(size, old.Growth[topic][index])
			is := cluster.GrowthOf(size, now.Growth[topic][index])
			sum += size + was
			changed += max(was-is, is-was)
		}
	}
	return matters(changed, sum, least)
}

// leastChange is how many bytes never matter: the balancer looks at 64 MiB, and moves at eighths of a disk.
func leastChange(capacity int64) int64 {
	const usual = 16 << 20
	if capacity <= 0 {
		return usual
	}
	return min(max(capacity/64, 1<<20), usual)
}

func hasRecords(sizes map[int32]int64) bool {
	for _, size := range sizes {
		if size > 0 {
			return true
		}
	}
	return false
}

// matters says whether the balancer may decide otherwise since so many bytes have
// changed by so many: it looks at tenths.
func matters(changed, of, least int64) bool { return max(changed, -changed) > max(of/20, least) }

// ReportStatus keeps the node's status key and its registration true, until ctx
// ends.
func (r *Registrar) ReportStatus(ctx context.Context) error {
	changed, cancel := r.Store.SubscribeTo(cluster.Layout)
	defer cancel()
	var pace statusPace
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		r.Watchdog.Beat("status", watchdog.Timeout)
		select {
		case <-ctx.Done():
			return nil
		case <-r.kick:
		case <-changed:
		case <-next.C:
		}
		began := time.Now()
		next.Reset(r.look(ctx, &pace))
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(statusPause, min(statusShare*time.Since(began), LagPause))):
		}
	}
}

// look writes the status if that is due, and returns when to look again at the
// latest.
func (r *Registrar) look(ctx context.Context, pace *statusPace) time.Duration {
	session := r.session.Load()
	if session == nil {
		return sizePause // a new session wakes
	}
	now := time.Now()
	v := r.Store.View()
	status, newest := r.Status(v)
	for key := range v.Broken {
		if key == fmt.Sprintf("status/%d", r.Self) || strings.HasPrefix(key, fmt.Sprintf("status-pages/%d/", r.Self)) {
			pace.by, pace.writes = nil, nil // somebody has overwritten it
		}
	}
	if pace.writer != nil && pace.writer.LostPages(v, r.Self) {
		pace.by, pace.writes = nil, nil
	}
	if pace.writes != session {
		pace.writer, pace.writes = r.Store.StatusWriter(session.Lease()), session
	}
	self := r.Registration()
	wait, what := pace.due(now, session, status, self, newest)
	if what != neither && wait == 0 {
		err := r.writeStatus(ctx, session, status, pace, self, what)
		r.noteStatusWrite(ctx, err)
		if err != nil {
			return LagPause
		}
		pace.wrote(now, session, status, self, what)
		what = neither
	}
	switch {
	case len(status.Moving) > 0, len(status.RolledBack) > 0, status.MovesShard():
		return statusPause // nobody tells when a group has arrived or recovered
	case what != neither:
		return min(wait, sizePause)
	}
	return sizePause
}

// noteStatusWrite reports a failure that etcd's being away or frozen does not explain.
func (r *Registrar) noteStatusWrite(ctx context.Context, err error) {
	if ctx.Err() != nil || !r.Store.Connected() || r.Store.View().Frozen != "" {
		err = nil
	}
	if err != nil && jobs.Status.Last(r.Board, nil).Err == nil {
		r.Logger.Warn("cannot write the node's status to etcd; moves and drains wait for it", "err", err)
	}
	jobs.Status.Report(r.Board, nil, jobs.Failure{Err: err, Subjects: jobs.Subjects{Key: fmt.Sprint("status/", r.Self)}})
}

func (r *Registrar) writeStatus(ctx context.Context, session *election.Session, s cluster.NodeStatus, pace *statusPace, self cluster.Node, what keys) (err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if what == both {
		err = pace.writer.Write(ctx, s)
	}
	if session == pace.by && reflect.DeepEqual(self, pace.self) {
		return err
	}
	value, encodeErr := cluster.Encode(self)
	if encodeErr != nil {
		return encodeErr
	}
	return errors.Join(err, session.Update(ctx, r.Store.Keys().Node(r.Self), value))
}
