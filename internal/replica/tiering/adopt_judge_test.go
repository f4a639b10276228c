package tiering

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// A specimen is an upload with one batch for each offset, all of one leader epoch.
type specimen struct {
	remote.Segment
	log, index []byte
}

// batchAt returns the batch that every specimen of an epoch has at an offset.
func batchAt(offset int64, epoch int32) record.Batch {
	b := twoRecords(1, 1000)
	b.SetBaseOffset(offset - 1) // so that it ends at the offset
	b.SetLeaderEpoch(epoch)
	return b
}

// newSpecimen returns an upload whose id is a letter, and whose index lists the earlier ones.
func newSpecimen(id rune, base, next int64, epoch int32, earlier ...specimen) (s specimen) {
	for offset := base; offset < next; offset++ {
		s.log = append(s.log, batchAt(offset, epoch)...)
	}
	x := remote.Index{Chunks: []remote.Chunk{{Extent: remote.Extent{Next: next, Bytes: int64(len(s.log)), MaxTimestamp: 1000}, CRC: remote.Checksum(s.log)}}}
	for _, e := range earlier {
		x.Earlier = append(x.Earlier, e.Segment)
	}
	s.index = x.Encode()
	s.Segment, _, _ = remote.DescribeIndex(remote.Name{Base: base, ID: uint64(id)}, s.index)
	return s
}

func (s specimen) with(change func(*specimen)) specimen {
	s.log = slices.Clone(s.log)
	change(&s)
	return s
}

// judgeStore returns the verdicts of a survivor on a store with the specimens. It has the offsets 10 to 29 on its
// disk and 0 to 9 only in the store, and epoch 2 began at offset 20. A change makes it another survivor.
func judgeStore(t *testing.T, change func(*adopter), fault hook, local []specimen, stored ...specimen) ([]*upload, error) {
	t.Helper()
	store := &hookedStore{Store: objstore.Dir(vfs.NewMem(), "/bucket"), t: t, written: map[string]bool{}}
	store.set("a", nil)
	for _, s := range stored {
		expect.NoError(t, store.Put(t.Context(), rigPrefix+s.Log(), s.log))
		if s.index != nil {
			expect.NoError(t, store.Put(t.Context(), rigPrefix+s.Index(), s.index))
		}
	}
	history := remote.History{State: remote.State{Local: 10}, Epochs: []remote.Epoch{{Epoch: 1}, {Epoch: 2, Start: 20}}}
	a := adopter{newCatalog(store, "c", 1<<20).partition("t", 0, nil), partition.Survivor{History: history, Next: 30}, 2}
	if change != nil {
		change(&a)
	}
	all, err := a.list(t.Context(), 0, math.MaxInt64)
	expect.NoError(t, err)
	var segments []remote.Segment
	for _, s := range local {
		segments = append(segments, s.Segment)
	}
	store.set("a", fault)
	return a.ownUploads(t.Context(), all, segments)
}

func verdicts(uploads []*upload) string {
	var all []string
	for _, u := range uploads {
		text := fmt.Sprintf("%c %s", u.ID, [...]string{foreign: "foreign", plausible: "plausible", continued: "continued", recorded: "recorded"}[u.standing])
		if u.cloned {
			text += " cloned"
		}
		if !u.whole {
			text += " damaged"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestRecoveryJudgesUploads(t *testing.T) {
	type list = []specimen
	up := newSpecimen
	a := up('a', 10, 20, 1)
	b := up('b', 20, 30, 2, a)
	c := up('c', 30, 40, 2, a, b)
	across := up('s', 5, 15, 1) // the local start
	short := up('x', 10, 15, 1) // a clone's, which ends inside a

	truncated := func(s *specimen) { s.log = s.log[1:] }
	corrupt := func(s *specimen) { s.log[len(s.log)-1]++ }
	otherIndex := func(s *specimen) { s.IndexCRC++ }

	nothingEvicted := func(a *adopter) { a.Start = a.Local }
	recoveredBefore := func(a *adopter) { a.minEpoch = 5 }
	epochs := func(all ...remote.Epoch) func(*adopter) { return func(a *adopter) { a.Epochs = all } }
	newest := func(s remote.Segment) func(*adopter) {
		return func(a *adopter) { a.Runs = []remote.Run{{Newest: up('o', 0, 3, 1).Segment}, {Newest: s}} }
	}
	lastBatch := func(offset int64, epoch int32) func(*adopter) {
		return func(a *adopter) { a.Next, a.Last = offset+1, batchAt(offset, epoch)[:record.BatchHeaderLen] }
	}

	for _, row := range []struct {
		name          string
		survivor      func(*adopter)
		local, stored list
		want          string
	}{
		// Which uploads are judged.
		{"begins at the local start", nil, nil, list{a}, "a plausible"},
		{"begins among evicted records", nil, nil, list{across}, ""},
		{"begins before the log start, and nothing is evicted", nothingEvicted, nil, list{across}, "s plausible"},
		{"begins before the recorded ones, and nothing is evicted", nothingEvicted, list{b}, list{across, b}, "s foreign cloned, b recorded"},
		{"begins with the recorded segment that has the local start", nil, list{across, up('t', 15, 20, 1)}, list{up('r', 4, 15, 1), across}, "s recorded"},
		{"ends at the local start", nothingEvicted, nil, list{up('e', 0, 10, 1)}, ""},
		{"has the first local record", nothingEvicted, nil, list{up('e', 0, 11, 1)}, "e plausible"},
		{"has no index", nil, nil, list{a.with(func(s *specimen) { s.index = nil }), b}, "b plausible"},

		// Leader epochs.
		{"another epoch than the survivor's at that offset", nil, nil, list{up('x', 10, 20, 2)}, "x foreign"},
		{"a later epoch at the survivor's last offset", nil, nil, list{up('x', 20, 30, 3)}, "x foreign"},
		{"a later epoch after the survivor's end", nil, nil, list{up('x', 20, 31, 3)}, "x plausible"},
		{"the last epoch after the survivor's end", nil, nil, list{c}, "c plausible"},
		{"an earlier epoch after the survivor's end", nil, nil, list{up('x', 30, 40, 1)}, "x foreign"},
		{"an abandoned epoch up to the survivor's end", recoveredBefore, nil, list{b}, "b plausible"},
		{"an abandoned epoch after the survivor's end", recoveredBefore, nil, list{c}, "c foreign"},
		{"epoch 0", epochs(remote.Epoch{}), nil, list{up('x', 10, 20, 0)}, "x plausible"},
		{"neither epoch is known", epochs(), nil, list{a.with(truncated)}, "a foreign damaged"},

		// Who vouches for an upload.
		{"each continues the one before", nil, nil, list{a, b, c}, "a continued, b continued, c plausible"},
		{"the state outranks a successor", nil, list{a}, list{a, b}, "a recorded, b plausible"},
		{"a recorded one vouches", func(a *adopter) { a.Start, a.Epochs = a.Local, nil }, list{up('x', 10, 20, 1), b}, list{a, b}, "a continued, b recorded"},
		{"a successor outranks the epoch", epochs(), nil, list{a, b, c}, "a continued, b continued, c plausible"},
		{"a foreign one vouches for nothing", recoveredBefore, nil, list{b, c}, "b plausible, c foreign"},
		{"the state has another checksum of the index", nil, list{a.with(otherIndex)}, list{a}, "a foreign damaged"},
		{"a successor has another checksum of the index", nil, nil, list{a, up('b', 20, 30, 2, a.with(otherIndex))}, "a foreign damaged, b plausible"},

		// Clones, by the recorded segments.
		{"repeats a recorded segment", nil, list{a, b}, list{up('x', 10, 20, 1)}, "x plausible"},
		{"ends inside a recorded segment", nil, list{a}, list{short}, "x foreign cloned"},
		{"continues a clone's", nil, list{a}, list{short, up('y', 15, 30, 2, short)}, "x foreign cloned, y foreign cloned"},
		{"lists the newest segment", newest(a.Segment), nil, list{c}, "c plausible"},
		{"lists a segment across the end of the newest", newest(up('n', 15, 25, 1).Segment), nil, list{c}, "c foreign cloned"},
		{"lists another segment at the base of the newest", newest(up('n', 20, 40, 2).Segment), nil, list{c}, "c foreign cloned"},
		{"lists segments before the newest", newest(up('n', 30, 35, 2).Segment), nil, list{c}, "c plausible"},
		{"the newest is a gap", newest(remote.Gap(15, remote.Extent{Next: 25})), nil, list{c}, "c plausible"},
		{"the only run has the newest", func(a *adopter) { a.Runs = []remote.Run{{Newest: short.Segment}} }, nil, list{c}, "c foreign cloned"},

		// Clones, by the survivor's last batch.
		{"has the last batch", lastBatch(25, 2), nil, list{a, b, c}, "a continued, b continued, c plausible"},
		{"has another last batch", lastBatch(25, 7), nil, list{a, b, c}, "a plausible, b foreign cloned, c foreign cloned"},
		{"begins with another last batch", lastBatch(20, 7), nil, list{a, b}, "a plausible, b foreign cloned"},
		{"ends with another last batch", lastBatch(29, 7), nil, list{b}, "b foreign cloned"},
		{"begins after the last batch", lastBatch(29, 7), nil, list{c}, "c plausible"},
		{"the last batch is corrupt", lastBatch(25, 2), nil, list{b.with(corrupt)}, "b foreign damaged"},
		{"the object with the last batch is too long", lastBatch(25, 2), nil, list{b.with(func(s *specimen) { s.log = append(s.log, 0) })}, "b foreign damaged"},
		{"has the last batch, and lists a clone's", func(a *adopter) { lastBatch(25, 2)(a); newest(short.Segment)(a) }, nil, list{b}, "b foreign cloned"},
	} {
		t.Run(row.name, func(t *testing.T) {
			uploads, err := judgeStore(t, row.survivor, nil, row.local, row.stored...)
			expect.That(verdicts(uploads), err).Is(t, row.want, nil)
		})
	}
}

func TestJudgedUploadsKnowTheirRun(t *testing.T) {
	a := newSpecimen('a', 10, 20, 1)
	b := newSpecimen('b', 20, 30, 2, a)
	dated := a.with(func(s *specimen) { s.MaxTimestamp = 5000 })
	uploads, err := judgeStore(t, nil, nil, []specimen{dated}, a, b, newSpecimen('c', 30, 40, 2, a, b))
	expect.That(len(uploads), err).Is(t, 3, nil)
	first, last := uploads[0], uploads[2]
	expect.That(first.parent, first.MaxTimestamp).Is(t, remote.Segment{}, 5000)
	expect.That(last.parent, last.listsFrom, len(last.index.Earlier)).Is(t, b.Segment, 10, 0)
}

// TestFailingStoreGivesNoVerdict checks that no failed read passes for a lost object.
func TestFailingStoreGivesNoVerdict(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := func(op string, change func(*adopter)) {
			t.Helper()
			fault := only(op, func(context.Context, string, string, func() error) error { return errors.New("no response") })
			uploads, err := judgeStore(t, change, fault, nil, newSpecimen('b', 20, 30, 2))
			expect.That(verdicts(uploads), err).Is(t, "", expect.Error)
		}
		f("get", nil)
		f("range", nil)
		f("range", func(a *adopter) { a.Last = batchAt(29, 2) })
	})
}

func TestUploadContradictsSegment(t *testing.T) {
	seg := remote.Segment{Name: remote.Name{Base: 10, ID: 1}, Extent: remote.Extent{Next: 20, Bytes: 100, MaxTimestamp: 7}}
	f := func(seg remote.Segment, id uint64, base, next, bytes, timestamp int64, want bool) {
		t.Helper()
		u := upload{candidate: &candidate{Segment: remote.Segment{Name: remote.Name{Base: base, ID: id}, Extent: remote.Extent{Next: next, Bytes: bytes, MaxTimestamp: timestamp}}}}
		prints(t, want)(u.contradicts(seg))
	}
	f(seg, 2, 10, 20, 100, 7, false)  // a repeat
	f(seg, 2, 10, 20, 100, -1, false) // without timestamps, which the leader then chose
	f(seg, 2, 15, 20, 50, 6, false)   // a repeat of its end
	f(seg, 1, 10, 19, 99, 6, false)   // the segment itself
	f(seg, 2, 10, 19, 100, 7, true)
	f(seg, 2, 15, 19, 100, 7, true)
	f(seg, 2, 10, 20, 99, 7, true)
	f(seg, 2, 10, 20, 100, 6, true)
	f(seg, 2, 10, 20, 100, 0, true)
	f(remote.Gap(10, seg.Extent), 2, 10, 19, 99, 6, false)
}
