package raftnet

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestMergesWhatArrivesDuringAWrite(t *testing.T) {
	var b inbox
	b.init()
	send := func(term, prev uint64, entries int) (merged bool) {
		a := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: prev, PrevLogTerm: 1, LeaderCommitIndex: prev}
		for i := range uint64(entries) {
			a.Entries = append(a.Entries, &raft.Log{Index: prev + 1 + i, Term: 1})
		}
		r := &request{resp: make(chan raft.RPCResponse, 1)}
		if !b.forward(r, raft.RPC{Command: a, RespChan: r.resp}, 0) {
			t.Fatal("no room")
		}
		return r.merged
	}
	// want takes what raft was given: previous index, number of entries and commit index of each.
	want := func(when string, appends ...[3]uint64) {
		t.Helper()
		var got [][3]uint64
		for len(b.consume) > 0 {
			a := (<-b.consume).Command.(*raft.AppendEntriesRequest)
			got = append(got, [3]uint64{a.PrevLogEntry, uint64(len(a.Entries)), a.LeaderCommitIndex})
		}
		if !slices.Equal(got, appends) {
			t.Errorf("%s: raft got %v, want %v", when, got, appends)
		}
	}
	send(1, 1, 1)
	want("idle", [3]uint64{1, 1, 1})
	if send(1, 2, 2) || !send(1, 4, 1) || !send(1, 5, 0) {
		t.Error("the wrong requests were merged")
	}
	want("during the write")
	b.wrote()
	want("after the write", [3]uint64{2, 3, 5})

	if send(1, 5, 1) || send(1, 7, 1) || send(2, 8, 1) {
		t.Error("merged across a gap, or across terms")
	}
	want("what can't be merged", [3]uint64{5, 1, 5}, [3]uint64{7, 1, 7})
	b.wrote()
	b.wrote()
	want("while one is still written")
	b.wrote()
	want("in the end", [3]uint64{8, 1, 8})
}

func TestMergesFollowTheDisk(t *testing.T) {
	for writeBytes, want := range map[int64]int{0: 2, 1 << 20: 2, 16 << 20: 16} {
		var b inbox
		b.init()
		for prev := range uint64(20) {
			r := &request{head: header{length: 1 << 20}, resp: make(chan raft.RPCResponse, 1)}
			b.forward(r, raft.RPC{Command: entries(prev, 1, 0), RespChan: r.resp}, writeBytes)
		}
		<-b.consume // the write during which the others arrive
		if got := len((<-b.consume).Command.(*raft.AppendEntriesRequest).Entries); got != want {
			t.Errorf("a disk that takes %d bytes at once got %d MiB, want %d", writeBytes, got, want)
		}
	}
}
