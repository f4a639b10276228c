package replication

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestClosedReplicaIsBegunReplayedAndTruncated(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 1)
	host, manifest := h.up[1], `["a"]`
	if err := host.BeginAbove(10, []uint64{10}, 5, 50, []byte(manifest)); err != nil {
		t.Fatal(err)
	}
	if host.Begin(10, []uint64{10}, 6, []byte("[]")) == nil {
		t.Error("the replica has begun twice")
	}
	h.open(1)
	h.propose("b", "c", "d")
	h.wantAll([]string{"a", "b", "c", "d"})
	g := h.group[1]
	tail := slices.Collect(g.LogAfter(g.raft.LastIndex() - 2))
	if err := g.Close(); err != nil || len(tail) != 2 || string(tail[0].Data) != "c" || tail[0].Term <= 50 {
		t.Fatalf("the log ends with %+v: %v", tail, err)
	}
	f := func(committed, term uint64, want ...string) {
		t.Helper()
		var got []string
		note := func(b []byte) error { got = append(got, string(b)); return nil }
		err := errors.Join(host.dropUncommitted(10, committed, term), host.Replay(10, note, func(l *raft.Log) error { return note(l.Data) }))
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("replayed %q, %v, want %q", got, err, want)
		}
	}
	f(1, tail[0].Term+1, manifest, "b", "c", "d")
	f(tail[0].Index, tail[0].Term, manifest, "b", "c")
}

func TestAwaitReplicatedCountsVoters(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.stop(3)
	h.propose("a")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	has := func(copies int) bool {
		g := h.group[h.leader()]
		return g.AwaitReplicated(ended, g.raft.LastIndex(), copies) == nil
	}
	if eventually(t, "two copies", func() bool { return has(2) }); has(3) {
		t.Error("a stopped replica counts")
	}
	h.start(3)
	h.open(3)
	eventually(t, "all copies", func() bool { return has(5) })
}
