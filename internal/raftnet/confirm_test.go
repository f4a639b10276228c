package raftnet

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestConfirm: a question to the voters does not wait for others to share its frame, a
// replica that is busy is asked again, and as many have to agree as are enough.
func TestConfirm(t *testing.T) {
	_, _, b, ta, tb := pair(t, func(o *Options) { o.PingInterval, o.HeartbeatTimeout = time.Hour, time.Minute })
	confirmed := make(chan error, 1)
	go func() { confirmed <- ta.Confirm([]uint64{replica(1, 2)}, 1, 3) }()
	busy := <-tb.Consumer()
	busy.Respond(nil, ErrBusy)
	again := <-tb.Consumer()
	again.Respond(agree(again))
	if err := <-confirmed; err != nil {
		t.Error(err)
	}
	go func() { confirmed <- ta.Confirm([]uint64{replica(1, 9), replica(1, 2)}, 1, 3) }() // of the first nobody knows the node
	known := <-tb.Consumer()
	known.Respond(agree(known))
	if err := <-confirmed; err != nil {
		t.Errorf("with one of two voters, and one is enough: %v", err)
	}
	second := openGroup(t, b, replica(2, 2))
	go func() { confirmed <- ta.Confirm([]uint64{replica(1, 2), replica(2, 2)}, 2, 3) }()
	respond(t, tb, nil)
	for range 3 { // the first one's answer is there before the last of these questions
		select {
		case again := <-second.Consumer():
			again.Respond(nil, ErrBusy)
		case err := <-confirmed:
			t.Fatalf("with one of two voters, and both are needed: %v", err)
		}
	}
	respond(t, second, nil)
	if err := <-confirmed; err != nil {
		t.Errorf("with both voters: %v", err)
	}
	if err := ta.Confirm(nil, 1, 3); err == nil {
		t.Error("nobody is no majority")
	}
}

// TestOldAnswersConfirmNothing: a replica may have answered a heartbeat before it voted for
// another leader.
func TestOldAnswersConfirmNothing(t *testing.T) {
	_, _, _, ta, tb := pair(t, nil)
	beaten := make(chan error, 1)
	go func() {
		id, addr := serverOf(replica(1, 2))
		beaten <- ta.AppendEntries(id, addr, &raft.AppendEntriesRequest{Term: 3}, &raft.AppendEntriesResponse{})
	}()
	before := <-tb.Consumer()
	confirmed := make(chan error, 1)
	go func() { confirmed <- ta.Confirm([]uint64{replica(1, 2)}, 1, 3) }()
	since := <-tb.Consumer()
	before.Respond(agree(before))
	if err := <-beaten; err != nil {
		t.Fatal(err)
	}
	since.Respond(&raft.AppendEntriesResponse{Term: 4}, nil)
	if err := <-confirmed; !errors.Is(err, ErrOutdone) {
		t.Errorf("confirmed with %v by a replica that knows term 4", err)
	}
}
