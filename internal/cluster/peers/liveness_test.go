package peers

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A node that answered a moment ago may be dead by now: who asks later is told so, and
// all who ask meanwhile share one question.
func TestEarlierAnswersDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, dead := 0, false
		v := &Liveness{
			turns: make(map[int32]*echoTurn), asked: make(map[int32]chan struct{}), lastLoss: func() (never time.Time) { return never },
			delay: func() time.Duration { return 0 },
			call: func(context.Context, int32) error {
				calls++
				err := error(nil)
				if dead {
					err = errors.New("dead")
				}
				time.Sleep(time.Millisecond) // the answer's way
				return err
			},
		}
		answers := func() bool { return v.Answer(t.Context(), map[int32]bool{2: true}, make(map[int32]bool)) }
		var wg sync.WaitGroup
		wg.Go(func() {
			if !answers() {
				t.Error("a living node does not answer")
			}
		})
		synctest.Wait() // its question is on its way
		if v.Electing() {
			t.Error("an election is expected, and nobody was lost")
		}
		dead = true
		for range 10 {
			wg.Go(func() {
				if answers() {
					t.Error("an answer counts that a node gave before it died")
				}
			})
		}
		wg.Wait()
		if calls != 2 {
			t.Errorf("%d questions for one before and ten after the node's death, want 2", calls)
		}
		if !v.Electing() {
			t.Error("no election is expected after a loss")
		}
	})
}

// TestFarNodesAnswer: a node that is far away is not taken for dead, and one that is dead
// is not waited for as long as a client waits.
func TestFarNodesAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			delay, takes time.Duration // of the last pong; of the answer
			want         bool
		}{
			{0, 99 * time.Millisecond, true},
			{0, time.Hour, false},
			{150 * time.Millisecond, 200 * time.Millisecond, true},
			{150 * time.Millisecond, time.Hour, false},
			{time.Second, time.Hour, true}, // too far to be asked while a client waits
		} {
			v := &Liveness{
				turns: make(map[int32]*echoTurn), asked: make(map[int32]chan struct{}), lastLoss: func() (never time.Time) { return never },
				delay: func() time.Duration { return c.delay },
				call: func(ctx context.Context, _ int32) error {
					select {
					case <-time.After(c.takes):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				},
			}
			start := time.Now()
			if got := v.Answer(t.Context(), map[int32]bool{2: true}, make(map[int32]bool)); got != c.want {
				t.Errorf("pongs took %v, the answer takes %v: answered: %t, want %t", c.delay, c.takes, got, c.want)
			}
			if took := time.Since(start); took > echoMost {
				t.Errorf("pongs took %v: waited %v for a node", c.delay, took)
			}
		}
	})
}

// TestLossIsKnownWithDeath: a peer whose connection broke is not alive, and whoever sees
// that expects an election at once.
func TestLossIsKnownWithDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lost time.Time
		v := &Liveness{lastLoss: func() time.Time { return lost }}
		time.Sleep(time.Minute)
		if v.Electing() {
			t.Error("an election is expected, and nobody was lost")
		}
		if lost = time.Now(); !v.Electing() {
			t.Error("no election is expected after a loss")
		}
		time.Sleep(electionTimeout)
		if v.Electing() {
			t.Error("an election is expected for ever")
		}
	})
}
