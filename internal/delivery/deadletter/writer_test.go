package deadletter

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
	"github.com/raftsman/raftsman/internal/testkit/replicatest"
)

func TestPeersConfirmOnlyStoredLetters(t *testing.T) {
	replicas, p := replicatest.LeadingManager(t)
	f := func(topicID string, size int, full bool, wantReply int, want error) {
		t.Helper()
		w := Writer{opts: Options{Replicas: replicas, DiskFull: func() bool { return full }}}
		var net peertest.Loopback
		lettersCall.Handle(&net, w.handleLetters)
		reply, err := net.Deliver(peercall.KindDeadLetters.Number, lettersRequest{peers.PartitionID{TopicID: topicID}, batchAt(0, size)}.encode())
		if o, _ := p.Offsets(); len(reply) != wantReply || !errors.Is(err, want) || o.HighWatermark != 1 {
			t.Errorf("got %v, %v with %d letters", reply, err, o.HighWatermark)
		}
	}
	f("T", 1, false, 0, nil)
	f("T", 1, true, 0, errDiskFull)
	f("T", 2<<20, false, 1, nil)
	f("deleted", 1, false, 0, partition.ErrNotLeader)
}

func TestLanesAreBoundedAndEnd(t *testing.T) {
	_, p := replicatest.LeadingManager(t)
	w := Writer{opts: Options{Board: new(jobs.Board), Settings: func(string) share.Settings { return share.Settings{} }}, jobs: map[origin]*job{}, lanes: map[laneKey]*lane{}}
	add := func(err error, retryAt time.Time) *job { // its letters are gone
		j := &job{origin: origin{p, fmt.Sprint(len(w.jobs))}, err: err, retryAt: retryAt}
		w.jobs[j.origin] = j
		return j
	}
	now := time.Now()
	w.mu.Lock()
	for range 10 {
		w.enqueueLocked(t.Context(), add(nil, time.Time{}))
		w.enqueueLocked(t.Context(), add(errNoLeader, now))
	}
	if first, again := w.lanes[laneKey{}].workers, w.lanes[laneKey{retry: true}].workers; first != laneWorkers || again != 1 {
		t.Errorf("%d workers, and %d for retries", first, again)
	}
	add(errNoLeader, now)
	running, later := add(nil, time.Time{}), add(errNoLeader, now.Add(1))
	w.mu.Unlock()
	busy := w.retry(t.Context(), now)
	if w.workers.Wait(); !busy || len(w.lanes)+len(w.opts.Board.Failures(jobs.DeadLetters)) > 0 || !maps.Equal(w.jobs, map[origin]*job{running.origin: running, later.origin: later}) {
		t.Errorf("left are %v in %v", w.jobs, w.lanes)
	}
}

func TestEachTopicHasAWorker(t *testing.T) {
	const topics = 30
	_, p := replicatest.LeadingManager(t)
	w := Writer{opts: Options{Settings: func(group string) share.Settings { return share.Settings{DeadLetterTopic: group} }}, lanes: map[laneKey]*lane{}}
	w.mu.Lock() // all workers hang
	for i := range topics * laneWorkers {
		w.enqueueLocked(t.Context(), &job{origin: origin{p, fmt.Sprint(i / laneWorkers)}})
	}
	if last := w.lanes[laneKey{topic: fmt.Sprint(topics - 1)}]; last.workers != 1 || w.running != topics+extraWorkers {
		t.Errorf("the last topic has %d of %d workers", last.workers, w.running)
	}
	w.mu.Unlock()
	if w.workers.Wait(); w.running != 0 {
		t.Errorf("%d workers are still counted", w.running)
	}
}
