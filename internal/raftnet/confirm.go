package raftnet

import (
	"context"
	"errors"
	"fmt"
)

// ErrOutdone says that another replica knows a later term than that of this leader.
var ErrOutdone = errors.New("raftnet: there is a later term")

// Confirm returns nil once so many of the voters have said that they know no later term
// than the one in which this replica leads: nobody else led when it was called. All
// answers are to questions that were asked since. (Raft's VerifyLeader counts earlier ones
// too that are on their way, and what learners say.) Who is down is waited for, at most for
// Options.HeartbeatTimeout and Net.Slack, and until this replica's own leadership ends (Interrupt).
func (t *Transport) Confirm(voters []uint64, enough int, term uint64) error {
	calls, lasts := t.beginAppend(term)
	if !lasts {
		return ErrInterrupted
	}
	ctx, stop := context.WithTimeout(calls, t.n.opts.HeartbeatTimeout+t.n.Slack())
	defer stop()
	answers := make(chan error, len(voters))
	for _, voter := range voters {
		go func() { answers <- t.ask(ctx, voter, term) }()
	}
	err := fmt.Errorf("raftnet: %d of %d voters can't confirm a leader", enough, len(voters))
	for left := len(voters); enough > 0; left-- {
		if left < enough || errors.Is(err, ErrOutdone) {
			return err
		}
		if err = <-answers; err == nil {
			enough--
		}
	}
	return nil
}

// ask returns nil once a replica has said that it knows no later term.
func (t *Transport) ask(ctx context.Context, voter, term uint64) error {
	var busy unknownPauses
	for {
		b, _, err := t.exchange(ctx, voter, term, true, true)
		switch {
		case err == nil && b.resp.Success && b.resp.Term <= term:
			return nil
		case err == nil:
			return fmt.Errorf("%w: %d, says replica %d", ErrOutdone, b.resp.Term, voter)
		case !errors.Is(err, errMissed) && !errors.Is(err, ErrTimeout) || !t.awaitReplica(ctx, voter, term, busy.pause()):
			return err
		}
	}
}
