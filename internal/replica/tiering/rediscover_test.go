package tiering

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// atBothLevels runs a test with signed uploads, and with those that feature level 6 records.
func atBothLevels(t *testing.T, test func(t *testing.T, r *rig, signed bool)) {
	for _, level := range []int32{featurelevel.Tiering, featurelevel.Evidence} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.level.Store(level)
				test(t, r, level == featurelevel.Evidence)
			})
		})
	}
}

func (r *rig) lose(segments ...remote.Segment) {
	for _, s := range segments {
		r.must(errors.Join(r.store.Store.Delete(r.t.Context(), rigPrefix+s.Log()), r.store.Store.Delete(r.t.Context(), rigPrefix+s.Index())))
	}
}

// image restarts the rig, and returns a function that stops it and puts the disk of this moment back.
func (r *rig) image() (revert func()) {
	r.stop()
	r.must(errors.Join(r.disk.SyncDir("/"), r.disk.SyncDir("/data")))
	disk, batches := r.disk.Image(nil), slices.Clone(r.batches)
	r.start()
	return func() {
		r.stop()
		r.disk, r.batches = disk.Image(nil), slices.Clone(batches)
	}
}

// unreadable returns the positions of the segments whose first record cannot be read. A wrong one fails the test.
func (r *rig) unreadable(segments []remote.Segment) (failed []int) {
	for i, s := range segments {
		if _, err := r.read(s.Base, 1<<20); errors.Is(err, partition.ErrStorage) {
			failed = append(failed, i)
		} else {
			r.must(err)
		}
	}
	return failed
}

func TestSegmentBetweenLostOnesIsFound(t *testing.T) {
	atBothLevels(t, func(t *testing.T, r *rig, _ bool) {
		r.produce(21, 150)
		r.settle()
		s := r.segments()
		r.lose(s[1], s[3], s[4])
		r.restart()
		prints(t, "[1 3 4]")(r.unreadable(s))
	})
}

func TestLostObjectsHideNoOthers(t *testing.T) {
	atBothLevels(t, func(t *testing.T, r *rig, _ bool) {
		for range 2 {
			r.produce(17, 150)
			r.settle()
			r.restart()
		}
		v, s := newVerification(r), r.segments()
		r.lose(s[1], s[5], s[6], s[7])
		v.spoil(s[4].Index(), func(b []byte) []byte { b[len(b)-60] ^= 1; return b }) // a timestamp in its list
		r.restart()
		prints(t, "[1 4 5 6 7]", 1)(r.unreadable(s), r.store.count("list"))
		offset, _, _, _, err := r.p.OffsetForTimestamp(t.Context(), 0)
		prints(t, 0, nil)(offset, err)
		losses, err := v.losses()
		prints(t, 7, lossText("00000000000000000032-*", true, 32, 48), nil)(len(losses), losses[2], err)
		v.wantUnnamed()

		r.produce(8, 150)
		r.lose(s[4])
		for _, start := range []int64{8, 40, 64} {
			r.deleteRecords(start)
			r.settle()
		}
		r.checkObjects()
		r.readAll(500)
	})
}

func TestRestoredObjectsFillAGap(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		saved := map[string][]byte{}
		for _, seg := range s[1:] {
			v.spoil(seg.Index(), func(b []byte) []byte { saved[seg.Index()] = b; return nil })
		}
		v.restart()
		v.deleteRecords(s[0].Next) // the gap becomes the run's oldest segment
		v.settle()
		for name, b := range saved {
			v.spoil(name, func([]byte) []byte { return b })
		}
		v.readAll(1 << 20)
	})
}

// Both histories have segments of the same sizes at the same offsets. Only a recovery changes the leader epoch.
func TestListingIgnoresOtherHistories(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		atBothLevels(t, func(t *testing.T, r *rig, signed bool) {
			r.produce(9, 150)
			r.settle()
			revert := r.image()
			r.produce(24, 150)
			r.settle()
			if revert(); recovered {
				r.recoverWith(nil)
			} else {
				r.start()
			}
			time.Sleep(time.Second)
			r.produce(24, 150)
			r.settle()
			s := r.segments()
			r.lose(s[4:]...)
			if r.restart(); !signed && !recovered {
				prints(t, "[2 3 4 5 6 7]")(r.unreadable(s)) // nothing says which side of the fork is right
				return
			}
			prints(t, "[4 5 6 7]")(r.unreadable(s))
			r.lose(s[2:]...)
			r.restart()
			prints(t, "[2 3 4 5 6 7]")(r.unreadable(s))
			r.deleteRecords(s[7].Next)
			r.settle()
			left, err := r.service.catalog.of(r.p.Tier()).list(t.Context(), 0, s[7].Next)
			prints(t, 6, nil)(len(left), err)
		})
	}
}

func TestUnsignedUploadsSurviveTheUpgrade(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for _, level := range []int32{featurelevel.Tiering, featurelevel.Evidence} {
			r.level.Store(level)
			r.produce(13, 150)
			r.settle()
			r.restart()
		}
		s := r.segments()
		index, err := r.store.Get(t.Context(), rigPrefix+s[1].Index(), 1<<20)
		r.must(errors.Join(err, r.store.Put(t.Context(), rigPrefix+remote.Name{Base: s[1].Base, ID: 1}.Index(), index))) // of a forgotten upload
		r.lose(s[3:]...)
		r.restart()
		prints(t, "[3 4 5]")(r.unreadable(s))
	})
}

func TestHalfDeletedUploadIsFoundWithoutIndexes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(21, 150)
		r.settle()
		s := r.segments()
		r.lose(s[3], s[4])
		r.must(r.store.Store.Delete(t.Context(), rigPrefix+s[2].Log()))
		r.restart()
		r.deleteRecords(r.state().End())
		r.settle()
		r.checkObjects()
	})
}
