package wal

import (
	"errors"
	"math"
	"testing"

	"github.com/hashicorp/raft"
)

func TestArgumentLimits(t *testing.T) {
	g := open(t, Options{FS: newMem(t), Dir: "/data/wal", FileSize: 2 << 20}).Group(1)
	zeros := make([]byte, maxValue+1)
	for over := range 2 {
		equal(t, g.Set(zeros[:1-over], nil) == nil, over == 0)
		equal(t, g.Set(zeros[:maxKey+over], nil) == nil, over == 0)
		equal(t, g.Set(zeros[:2], zeros[:maxValue+over]) == nil, over == 0)
		equal(t, g.Set([]byte(keyVoteCandidate), zeros[:maxCandidate+over]) == nil, over == 0)
		l := open(t, small(newMem(t)))
		equal(t, l.Group(1).Set(zeros[:1], zeros[:int(l.opts.maxRequest())-frameHead-1+over]) == nil, over == 0)
		equal(t, l.Stats().Files, 1)
	}
	wantValue(t, g, "\x00", "")
	equal(t, errOf(g.GetUint64(zeros[:2])) != nil, true)
	for _, store := range []func([]*raft.Log) error{g.StoreLogs, g.QueueLogs} {
		must(t, store(nil))
		equal(t, store([]*raft.Log{{}}) != nil, true)
		equal(t, store([]*raft.Log{{Index: math.MaxUint64}}) != nil, true)
	}
	must(t, errors.Join(g.DeleteRange(0, 9), g.StoreLogs(entries(5, 9, 1, 1)), g.DeleteRange(8, 7), g.DeleteRange(10, 11), g.DeleteRange(1, 3)))
	wantRange(t, g, 5, 9)
	must(t, g.log.Close())
	for _, err := range []error{errOf(g.FirstIndex()), errOf(g.LastIndex()), errOf(g.Get(zeros[:1])), g.QueueLogs(entries(10, 10, 1, 1))} {
		equal(t, errors.Is(err, ErrClosed), true)
	}
}

func TestVoteWithValueAndAfterDrop(t *testing.T) {
	l := open(t, small(newMem(t)))
	g := l.Group(1)
	for i, c := range [][2]string{{"a", "1"}, {"a", "2"}} {
		must(t, g.SetVoteWith([]byte(c[0]), []byte("k"), []byte(c[1])))
		wantValue(t, g, "k", c[1])
		equal(t, l.Stats().Fsyncs, i+1)
	}
	must(t, errors.Join(g.SetUint64([]byte(keyVoteTerm), 7), l.Drop(1)))
	for _, candidate := range []string{"", "b"} {
		must(t, g.Set([]byte(keyVoteCandidate), []byte(candidate)))
		wantValue(t, l.Group(1), keyVoteCandidate, candidate)
		wantValue(t, g, keyVoteTerm, string(make([]byte, 8)))
	}
	must(t, l.Drop(1))
	l.Group(1) // outdates the handle
	equal(t, g.QueueLogs(entries(1, 1, 1, 1)) != nil, true)
}
