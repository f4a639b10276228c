package tiering

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/pkg/replication"
)

// recoverWith starts a stopped rig as a recovery does. It settles twice, as after a crash.
func (r *rig) recoverWith(plan *partition.Adoption) {
	r.start(func(cfg *partition.Config) {
		if plan != nil {
			cfg.Adoptions = &partition.Adoptions{Plans: []partition.Adoption{*plan}, Logger: cfg.Logger}
		}
		r.recoveries++
		into := cfg.Replica + 1
		r.must(errors.Join(partition.SettleSolo(*cfg, into), partition.SettleSolo(*cfg, into), cfg.Host.Inherit(cfg.Replica, into, r.recoveries*replication.TermGap)))
		cfg.Replica = into
	})
}

func (r *rig) plan(s partition.Survivor) (*partition.Adoption, error) {
	s.Store = "a"
	return r.service.PlanAdoption(r.t.Context(), r.p.Identity(), s, 0)
}

// adopt recovers an earlier disk, and expects the records that are uploaded now.
func (r *rig) adopt(s partition.Survivor, revert func()) *partition.Adoption {
	r.t.Helper()
	r.settle()
	plan, err := r.plan(s)
	r.must(err)
	end, batches := r.state().End(), r.batches
	for batches[len(batches)-1].BaseOffset() >= end {
		batches = batches[:len(batches)-1]
	}
	revert()
	r.recoverWith(plan)
	if r.batches = batches; r.state().End() != end {
		r.t.Fatalf("the recovered state is %+v, want the offsets up to %d", r.state(), end)
	}
	return plan
}

func TestRecoveryTakesOverUploads(t *testing.T) {
	t.Run("aborted", func(t *testing.T) { takeOverUploads(t, false) })
	t.Run("committed", func(t *testing.T) { takeOverUploads(t, true) })
}

func takeOverUploads(t *testing.T, commit bool) {
	atBothLevels(t, func(t *testing.T, r *rig, _ bool) {
		r.produce(5, 150)
		r.settle()
		r.store.set("a", only("marker", hang)) // the survivor knows an upload only as pending
		r.produce(4, 150)
		r.transact(150)
		r.await("both objects", func() bool { return r.store.count("marker") > 0 })
		survivor := r.p.Tier().Survivor()
		revert := r.image()
		r.store.set("a", nil)
		for i := range 4 {
			r.restart()
			r.endTransaction(i%2 == 0)
			r.transact(150)
			r.produce(3+4*i, 150)
		}
		r.endTransaction(commit) // its marker is not uploaded
		plan := r.adopt(survivor, revert)
		end := plan.History.End()
		r.await("the marker", func() bool { o, _ := r.p.Offsets(); return o.LastStable == end+1 })
		r.batches = append(r.batches, fixture.ReadAll(t, r.p, end, 1))
		m, ok := r.batches[len(r.batches)-1].Marker()
		prints(t, true, commit, 7, "[]")(ok, m.Commit, m.ProducerID, plan.Missing)
		r.transact(150) // continues the sequence of an adopted batch
		r.endTransaction(true)
		r.produce(9, 150)
		r.settle()
		r.restart()
		r.readAll(500)
		r.checkSearch(0)
		r.checkObjects()
		for _, b := range r.batches {
			prints(t, b.LeaderEpoch())(r.p.EpochAt(b.BaseOffset()))
		}
	})
}

func TestRecoveryOfAFullFollower(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", only("marker", hang))
		r.produce(9, 150)
		r.await("both objects", func() bool { return r.store.count("marker") > 0 })
		r.must(r.p.Group().Snapshot())
		r.must(r.p.Storage().RemoveExpired(8))
		survivor := r.p.Tier().Survivor()
		r.stop()
		r.store.set("a", nil)
		plan, err := r.plan(survivor)
		r.must(err)
		r.recoverWith(plan)
		r.settle()
		r.readAll(500)
		r.checkObjects()
		prints(t, 0, survivor.Pending)(r.state().Start, r.segments()[0].Name)
	})
}

func TestRecoveryDropsAnUncommittedEnd(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = true })
		r.produce(2, 150)
		survivor, committed := r.p.Tier().Survivor(), r.image()
		r.produce(20, 10)
		uncommitted := r.image()
		committed()
		r.start()
		r.restart() // for a later epoch
		r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = false })
		r.produce(7, 150)
		r.adopt(survivor, uncommitted)
		prints(t, 16)(r.write(partition.Write{Batch: twoRecords(1, 1)}))
		r.readAll(500)
	})
}

// fallBehind returns a survivor with the offsets up to 18, all local. The store has five segments of 8 offsets.
func (r *rig) fallBehind() (survivor partition.Survivor, revert func()) {
	r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = true })
	r.produce(9, 150)
	survivor, revertDisk := r.p.Tier().Survivor(), r.image()
	r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = false })
	r.produce(12, 150)
	r.settle()
	written := r.batches
	survivor.Upload = nil // as for a closed replica
	return survivor, func() { revertDisk(); r.batches = written }
}

func TestRecoveryKeepsWhatTheStoreLacks(t *testing.T) {
	for lost, end := range []int64{18, 18, 18, 24} {
		for _, corrupt := range []bool{false, true} {
			withRig(t, func(t *testing.T, r *rig) {
				survivor, revert := r.fallBehind()
				if seg := r.segments()[lost]; corrupt {
					r.must(r.store.Store.Delete(t.Context(), rigPrefix+seg.Log()))
					r.must(r.store.Store.Put(t.Context(), rigPrefix+seg.Log(), make([]byte, seg.Bytes)))
				} else {
					r.lose(seg)
				}
				plan, err := r.plan(survivor)
				if err == nil || !strings.Contains(err.Error(), "to at least 39 are not taken over") {
					t.Errorf("segment %d, corrupt %v: %v", lost, corrupt, err)
				}
				revert()
				r.recoverWith(plan)
				o, _ := r.p.Offsets()
				prints(t, 0, end)(o.Start, o.LastStable)
				r.readAll(500)
			})
		}
	}
}

func TestRecoveryUploadsWhatTheStoreLacks(t *testing.T) {
	for _, lost := range [][2]int{{0, 1}, {1, 2}, {0, 2}} {
		atBothLevels(t, func(t *testing.T, r *rig, _ bool) {
			_, revert := r.fallBehind()
			r.lose(r.segments()[lost[0]:lost[1]]...)
			r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = true })
			revert()
			r.start()
			r.store.set("a", only("put", outage))
			_, err := r.plan(r.p.Tier().Survivor())
			prints(t, true)(errors.Is(err, errOutage))
			r.store.set("a", nil)
			_, err = r.plan(r.p.Tier().Survivor())
			r.must(err)
			plan, err := r.plan(r.p.Tier().Survivor())
			prints(t, nil, 2*(lost[1]-lost[0]))(err, r.store.count("put"))
			revert()
			r.recoverWith(plan)
			o, _ := r.p.Offsets()
			prints(t, 0, 40)(o.Start, o.LastStable)
			r.readAll(500)
			r.checkObjects()
		})
	}
}

func TestRecoveryDropsOnlyExpiredRecords(t *testing.T) {
	f := func(start, end int64, change func(*partition.Survivor)) {
		withRig(t, func(t *testing.T, r *rig) {
			survivor, revert := r.fallBehind()
			for _, seg := range r.segments()[:3] {
				r.lose(seg)
			}
			change(&survivor)
			plan, err := r.plan(survivor)
			prints(t, plan == nil)(err != nil)
			revert()
			r.recoverWith(plan)
			o, _ := r.p.Offsets()
			prints(t, start, end)(o.Start, o.LastStable)
			r.readAll(500)
		})
	}
	f(24, 40, func(s *partition.Survivor) { s.Settings.RetentionTime = time.Millisecond })
	f(24, 40, func(s *partition.Survivor) { s.Settings.RetentionBytes = 1000 })
	f(24, 40, func(s *partition.Survivor) { s.Settings.RetentionBytes = 2500 })
	f(0, 18, func(s *partition.Survivor) { s.Settings.RetentionBytes, s.Settings.SegmentBytes = 3000, 1<<20 })
	f(0, 18, func(s *partition.Survivor) { s.Settings.RetentionTime, s.Settings.RetentionBytes = time.Hour, 3000 })
	f(0, 18, func(s *partition.Survivor) { *s = partition.Survivor{} }) // its records are only in its raft log
}

func TestRecoveryIgnoresOtherHistories(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(5, 150)
		r.settle()
		beforeFork, revert := r.p.Tier().Survivor(), r.image()
		r.produce(24, 150)
		r.settle()
		f := func(s partition.Survivor, end int64) {
			t.Helper()
			plan, err := r.plan(s)
			if plan == nil {
				plan = new(partition.Adoption)
			}
			prints(t, end, true)(plan.History.End(), err != nil)
		}
		revert()
		r.start() // as a clone, with the same epochs
		time.Sleep(time.Second)
		r.produce(1, 150)
		afterFork := r.p.Tier().Survivor()
		f(afterFork, 0)
		r.produce(8, 150)
		r.settle()
		f(afterFork, 24)
		f(beforeFork, 0)

		// What is left of the two histories fits together by its offsets.
		own := r.segments()
		all, err := r.service.catalog.of(r.p.Tier()).list(t.Context(), own[2].Base, 1000)
		r.must(err)
		for _, u := range all {
			if u.Name != own[2].Name {
				r.lose(remote.Segment{Name: u.Name})
			}
		}
		r.lose(own[1])
		f(beforeFork, 0)

		revert()
		r.recoverWith(nil)
		f(r.p.Tier().Survivor(), 0)
		r.store.set("a", only("list", outage))
		f(afterFork, 0)
	})
}
