package transactions

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

func TestFindLost(t *testing.T) {
	open := []partition.Transaction{{ProducerID: 1, Number: 7}, {ProducerID: 2, Number: 7}}
	f := func(want []partition.Transaction, answers ...answer) {
		t.Helper()
		got := findLost(slices.Clone(open), int32(len(answers)), func(s search) answer { return answers[s.Partition] })
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	intact, recovered, silent := answer{Term: 2}, answer{Term: 2 + replication.TermGap}, answer{}
	f(open, recovered, intact)
	f(open[1:], recovered, answer{Term: 2, Open: open[:1]})
	f(nil, intact, intact)
	f(nil, recovered, silent)
	f(nil)
}

func TestSearch(t *testing.T) {
	inWorld(t, func(w *world) {
		w.slow = time.Minute
		c, ctx := w.c, w.Context()
		p, err := c.Init(ctx, "id", txn.Nobody, time.Hour)
		number, err2 := c.Enlist(ctx, Enlistment{ID: []byte("id"), Producer: p, Partitions: []txn.Partition{left}, Add: true})
		if err := errors.Join(err, err2); err != nil {
			w.Fatal(err)
		}
		wanted := []partition.Transaction{{ProducerID: p.ID, Number: number}, {ProducerID: p.ID, Number: number - 1}, {ProducerID: p.ID + 1, Number: number}}
		check := func(when string) {
			if a := c.search(ctx, wanted); a.Term != c.Term || !slices.Equal(a.Open, wanted[:1]) {
				w.Errorf("%s: %+v", when, a)
			}
		}
		check("ongoing")
		if _, err := c.End(ctx, Ending{ID: "id", Producer: p, Commit: true, Bump: true}); err != nil {
			w.Fatal(err)
		}
		check("decided")
		time.Sleep(2 * w.slow)
		check("committed")
		w.elect()
		if a := c.search(ctx, wanted); a.Term != 0 {
			w.Errorf("a deposed coordinator answers %+v", a)
		}
	})
}
