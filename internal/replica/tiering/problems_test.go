package tiering

import (
	"context"
	"io/fs"
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestProblemsEnd(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		p, tier := r.service.problems, r.p.Tier()
		f := func(op Operation, err error, stays, ends func()) {
			t.Helper()
			since := time.Now()
			for range 2 {
				p.note(tier, op, 5, err)
				stays()
			}
			all := r.service.Problems()
			ends()
			prints(t, since, err == fs.ErrNotExist && op == Reading, "[]")(all[0].Since, all[0].Lost, r.service.Problems())
		}
		wait := func(d time.Duration) func() { return func() { time.Sleep(d) } }
		f(Reading, errOutage, wait(outageLife), wait(1))
		f(Reading, errOutage, wait(0), func() { p.served(tier, 0, 1) })
		f(Reading, fs.ErrNotExist, func() { p.served(tier, 0, 5); p.served(tier, 6, 9) }, func() { p.served(tier, 5, 6) })
		f(Reading, fs.ErrNotExist, wait(0), wait(lossLife+1))
		f(Uploading, fs.ErrNotExist, wait(outageLife+1), func() {
			p.note(tier, Reading, 5, errOutage)
			r.must(r.p.Machine().Close())
		})
	})
}

func TestProblemsBecomeFindings(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		p := &problems{self: 1, board: new(jobs.Board), logger: slog.New(slog.DiscardHandler)}
		f := func(op Operation, err error, want *jobs.Kind, node int32) {
			t.Helper()
			p.note(r.p.Tier(), op, 5, err)
			defer p.note(r.p.Tier(), op, 5, nil)
			time.Sleep(want.Grace)
			got := p.board.Problems()
			prints(t, 1, want.Name, []int32{node}, 1)(len(got), got[0].Name, got[0].Nodes, len(got[0].Partitions))
		}
		f(Uploading, errOutage, jobs.StoreUpload, 1)
		f(Deleting, errOutage, jobs.StoreDelete, 1)
		f(Reading, errOutage, jobs.StoreRead, 1)
		f(Reading, fs.ErrNotExist, jobs.StoreLost, 1)
		f(Evicting, fs.ErrNotExist, jobs.StoreEvict, 1) // the records are still on the nodes
		f(Evicting, ErrOtherCopy, jobs.StoreApart, 1)
	})
}

func TestNodeWithoutAStoreSaysSo(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.uploadFive()
		r.store.set("a", outage)
		r.produce(4, 150)
		r.deleteRecords(8)
		ctx, j := t.Context(), &job{Service: New(Options{CacheBytes: 1 << 20, Now: time.Now}), jobKey: jobKey{tier: r.p.Tier()}}
		v := j.NewVerifier(VerifyOptions{State: func(context.Context, string, int32) (remote.History, error) { return r.p.Tier().History(), nil }})
		_, upload := j.upload(ctx)
		_, deletion := j.delete(ctx)
		_, read := j.catalog.of(j.tier).locate(ctx, r.state(), 8)
		prints(t, "", errNoStore, errNoStore, errNoStore, errNoStore, nil)(j.StoreID(), upload, deletion, read, v.Check(ctx, "t", 0, nil), v.Unnamed(ctx, "", nil))
	})
}
