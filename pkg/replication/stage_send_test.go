package replication

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

// scripted is a Stager with one file, whose Stage the test supplies.
type scripted struct {
	list
	file  []byte
	held  atomic.Int64
	stage func(context.Context, Fetch) error
}

func (s *scripted) Staged([]byte) error           { return nil }
func (s *scripted) Source([]byte) (Source, error) { return s, nil }
func (s *scripted) Held() int64                   { return s.held.Swap(0) }
func (s *scripted) Close() error                  { return nil }
func (s *scripted) ReadAt(_ int64, p []byte, off int64) (int, error) {
	return copy(p, s.file[off:]), nil
}
func (s *scripted) Stage(ctx context.Context, _ []byte, fetch Fetch, progress func(done, total int64)) error {
	progress(0, 1)
	return s.stage(ctx, fetch)
}

func TestSegmentTransfer(t *testing.T) {
	stepped(t, 2, func(t *testing.T, h *hosts) {
		m := &scripted{file: bytes.Repeat([]byte("abcdefg"), fetchBytes/6)}
		g, err := h.up[1].OpenGroup(GroupConfig{Replica: 10, Initial: []uint64{10}, StateMachine: m})
		must(t, errors.Join(err, errOf(h.up[2].OpenGroup(GroupConfig{Replica: 20, Initial: []uint64{20, 30}, StateMachine: m}))))
		must(t, errOf(h.up[2].OpenGroup(GroupConfig{Replica: 21, StateMachine: new(list)})))
		host, rounds := g.host, 0
		send := func(stage func(context.Context, Fetch) error) (sent bool, _ int, err error) {
			rounds, m.stage = 0, func(ctx context.Context, fetch Fetch) error { rounds++; return stage(ctx, fetch) }
			err = g.stageAt(t.Context(), 20, []byte(`["a"]`), func() error { sent = true; return nil })
			equal(t, tuple(len(host.sources.open), host.places.busy(), g.staging.Load()), "[0 0 0]")
			return sent, rounds, err
		}
		refused := func(sent bool, _ int, err error) {
			t.Helper()
			equal(t, !sent && err != nil, true)
		}
		h.group[1] = g
		g.stand(0)
		h.propose("a")
		refused(send(nil))
		must(t, g.Snapshot())
		var net peertest.Loopback
		stageCall.Handle(&net, h.up[2].handleStage)
		fetchCall.Handle(&net, host.handleFetch)
		for _, msg := range [][]byte{nil, message(22, 1, 2, 3, 2), message(21, 1, 2, 3, 2), message(20, 1, 0, 3, 2)} {
			fails(t, errOf(net.Deliver(peercall.KindStage.Number, msg)))
		}
		must(t, errOf(net.Deliver(peercall.KindStage.Number, message(20, 1, 2, 1, 1)))) // it has that entry
		refused(send(func(_ context.Context, fetch Fetch) error {
			return errOf(fetch(0, make([]byte, 2), int64(len(m.file)-1)))
		}))
		equal(t, g.sending(time.Now()), false)
		equal(t, tuple(send(func(_ context.Context, fetch Fetch) error {
			for _, msg := range [][]byte{nil, message(1, 0, 0, 1<<32)[:28], message(2, 0, 0, 0)[:28], message(2, 0, 1<<63, 1<<32)[:28], message(2, 0, 0, (fetchBytes+1)<<32)[:28]} {
				fails(t, errOf(net.Deliver(peercall.KindFetch.Number, msg)))
			}
			p := make([]byte, len(m.file)-3)
			n, err := fetch(0, p, 3)
			equal(t, bytes.Equal(p[:n], m.file[3:]) && g.sending(time.Now()), true)
			return err
		})), tuple(true, 1, nil))
		equal(t, tuple(g.sending(time.Now()), g.sending(time.Now().Add(stageLinger)), len(host.places.taken)), "[true false 0]")
		equal(t, measured(t, h.up[2].stageMetrics.received).GetCounter().GetValue(), float64(len(m.file)-3))

		// Pins that hold too much double the rate of the next round. Pins that are too old do not.
		host.cfg.CatchUpPinTime = time.Second
		var rates []int64
		equal(t, tuple(send(func(_ context.Context, fetch Fetch) error {
			r, _ := host.sources.get(host.sources.next)
			rates = append(rates, pace.Rate(r.throttle)>>20)
			if rounds > 1 {
				m.held.Store(host.cfg.CatchUpPinBytes)
				equal(t, errOf(fetch(0, make([]byte, 1), 0)), nil)
			}
			if rounds < 3 {
				m.held.Store(host.cfg.CatchUpPinBytes + 1)
			} else if rounds == 3 {
				time.Sleep(2 * time.Second)
			}
			return errOf(fetch(0, make([]byte, 1), 0))
		})), tuple(true, 4, nil))
		equal(t, rates, "[100 100 200 200]")

		h.propose("b")
		must(t, g.Snapshot())
		refused(send(func(context.Context, Fetch) error { return nil })) // raft must come back with the newer manifest
		equal(t, len(host.places.taken), 1)
		must(t, g.becomeFollower(3))
		refused(send(nil))
	})
}

func TestEmptyLogReachesNoFollower(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		g := &Group{store: sharedStore{h.up[1].wal.Group(1)}}
		equal(t, g.logReaches(5), false)
		must(t, g.store.StoreLog(&raft.Log{Index: 5}))
		equal(t, g.logReaches(5), true)
	})
}
