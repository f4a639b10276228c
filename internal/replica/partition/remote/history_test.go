package remote

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func signedBy(writer uint32, base int64) Segment {
	return Segment{Name{base, NewID(0, writer, 77)}, Extent{base + 1e6, 10, 0}, 20, 77}
}

func TestWritersBoundAHistory(t *testing.T) {
	s := withSegments(t, 1)
	upload := func(writer uint32) {
		seg := signedBy(writer, s.End())
		s = applied(t, s, Change{Begin: &Begin{Name: seg.Name, Store: "a"}}, Change{Uploaded: &Uploaded{Segment: seg, Signed: true}})
	}
	upload(5)
	upload(5)
	upload(6)
	corrupt := signedBy(5, 1e6)
	corrupt.IndexCRC ^= 8
	got := []bool{s.Signed(signedBy(5, 2e6)), s.MayBeUnsigned(1e6), s.Signed(signedBy(5, 3e6)), s.Signed(signedBy(7, 1e6)), s.Signed(corrupt), s.MayBeUnsigned(2e6)}
	if !slices.Equal(got, []bool{true, true, false, false, false, false}) {
		t.Errorf("%v with the writers %v", got, s.Writers)
	}
	for s = s.WithStart(3e6); len(s.Runs) > 1; {
		s = applied(t, s, Change{Deleted: &Deleted{Run: s.Runs[0].Newest.Name}})
	}
	if upload(6); !slices.Equal(s.Writers, []Writer{{6, 5e6}}) {
		t.Errorf("after the deletions, the writers are %v", s.Writers)
	}
}

func TestReplacement(t *testing.T) {
	seg := signedBy(5, 1e6)
	s := applied(t, withSegments(t, 2), Change{Evict: &Evict{Offset: 1e6}}, Change{Begin: &Begin{Name: seg.Name, Store: "a", Again: true}})
	old, runs := s.Runs[0], RunsOf(s.Runs[0].Previous, seg)
	for name, c := range map[string]Change{
		"evicted":        {Begin: &Begin{Name: Name{0, 1}, Store: "a", Again: true}},
		"never uploaded": {Begin: &Begin{Name: Name{2e6, 1}, Store: "a", Again: true}},
		"appended":       {Uploaded: &Uploaded{Segment: seg}},
		"not pending":    {Replaced: &Replaced{Segment: signedBy(6, 1e6), Old: s.Runs, New: runs}},
		"another run":    {Replaced: &Replaced{Segment: seg, Old: runs, New: runs}},
		"another end":    {Replaced: &Replaced{Segment: seg, Old: s.Runs, New: RunsOf(old.Previous)}},
	} {
		if _, err := s.Apply(c, 1); !errors.Is(err, ErrOutdated) {
			t.Errorf("%s: %v", name, err)
		}
	}
	s = applied(t, s, Change{Replaced: &Replaced{seg, old.Newest.Name, s.Runs, runs}})
	if !slices.Equal(s.Runs, runs) || !s.Unfinished(old.Newest.Name) || s.Unfinished(seg.Name) || !s.Signed(seg) {
		t.Errorf("the state is %+v", s)
	}
}

func FuzzDescribeIndex(f *testing.F) {
	f.Add(int64(3), sampleIndex.Encode())
	f.Fuzz(func(t *testing.T, base int64, b []byte) {
		if seg, x, ok := DescribeIndex(Name{base, 1}, b); ok {
			if _, err := DecodeIndex(seg, b); err != nil || !bytes.Equal(x.Encode(), b) || seg.Next <= base {
				t.Errorf("%+v does not describe %+v: %v", seg, x, err)
			}
		}
	})
}
