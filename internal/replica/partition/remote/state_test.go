package remote

import (
	"errors"
	"reflect"
	"testing"
)

func TestLifeOfUploads(t *testing.T) {
	var s, want State
	do := func(c Change, effect func()) { // without an effect, the change is outdated
		t.Helper()
		var err error
		if s, err = s.Apply(c, 7); effect != nil {
			effect()
		}
		if errors.Is(err, ErrOutdated) != (effect == nil) || !reflect.DeepEqual(s, want) {
			t.Fatalf("%v, with the state\n%+v, want\n%+v", err, s, want)
		}
	}
	begin := func(n Name) Change { return Change{Begin: &Begin{Name: n, Store: "a", Epoch: 2}} }
	lost, last := Name{0, 1}, Name{20, 4}
	a, b := Segment{Name: Name{0, 2}, Extent: Extent{10, 100, 9}}, Segment{Name: Name{10, 3}, Extent: Extent{20, 50, 8}}

	do(begin(Name{}), nil)
	do(Change{Begin: &Begin{Name: lost}}, nil)
	do(Change{Uploaded: &Uploaded{Segment: Segment{Extent: a.Extent}}}, nil)
	do(begin(lost), func() { want = State{Store: "a", Epoch: 2, Pending: lost} })
	do(Change{Forget: &lost}, func() { want = State{} })
	do(begin(lost), func() { want = State{Store: "a", Epoch: 2, Pending: lost} })
	do(Change{Abandon: &lost}, func() { want.Pending, want.Abandoned = Name{}, []Abandoned{{lost, 7}} })
	do(begin(a.Name), func() { want.Pending = a.Name })
	do(Change{Forget: &lost}, func() { want.Abandoned = nil })

	do(Change{Uploaded: &Uploaded{Segment: Segment{Name: a.Name, Extent: Extent{Next: 10}}}}, nil)
	do(Change{Uploaded: &Uploaded{Segment: Segment{Name: a.Name, Extent: Extent{Bytes: 10}}}}, nil)
	do(Change{Uploaded: &Uploaded{Segment: a, After: lost}}, nil)
	do(Change{Uploaded: &Uploaded{Segment: a}}, func() { want.Pending, want.Runs = Name{}, []Run{{a.Extent, a, Segment{}, a.Extent}} })
	do(begin(b.Name), func() { want.Pending = b.Name })
	do(Change{Uploaded: &Uploaded{Segment: b, After: a.Name}}, func() { want.Pending, want.Runs = Name{}, []Run{{Extent{20, 150, 9}, b, a, a.Extent}} })

	do(Change{Evict: &Evict{Offset: 10, MaxTimestamp: 9}}, func() { want.Local, want.EvictedTimestamp = 10, 9 })
	do(Change{Evict: &Evict{Offset: 10}}, nil)
	do(Change{Evict: &Evict{Offset: 15, MaxTimestamp: 8}}, func() { want.Local = 15 })
	if s, want.Start = s.WithStart(10), 10; !s.Obsolete(a.Extent) || s.Obsolete(b.Extent) || s.Bytes() != 150 {
		t.Fatalf("only the first segment of %+v should be obsolete", s)
	}
	do(Change{Deleted: &Deleted{b.Name, b.Extent, 50}}, func() { want.Runs[0].Oldest, want.Runs[0].Bytes = b.Extent, 50 })
	do(Change{Deleted: &Deleted{Run: b.Name}}, func() {}) // its records are still needed

	do(begin(last), func() { want.Pending = last })
	do(Change{Discard: true}, func() {
		want.Start, want.EvictedTimestamp, want.Discarded, want.Pending, want.Abandoned = 15, 0, true, Name{}, []Abandoned{{last, 7}}
	})
	do(begin(Name{15, 5}), nil)
	do(Change{Evict: &Evict{Offset: 20}}, nil)
	do(Change{Deleted: &Deleted{Run: b.Name}}, func() { want.Runs, want.Discarded = nil, false })
	do(Change{Deleted: &Deleted{Run: b.Name}}, nil)
	do(Change{Forget: &last}, func() { want = State{Start: 15, Local: 15} })

	for id := range uint64(MaxAbandoned + 1) {
		s = applied(t, s, begin(Name{15, id + 1}))
	}
	want = s
	do(begin(Name{15, 99}), nil)
}

func TestOffsetsMustBeInOrder(t *testing.T) {
	runs := []Run{{Extent: Extent{Next: 5}}}
	for _, s := range []State{{Start: -1, Local: -1}, {Start: 1}, {Local: 6, Runs: runs}, {Start: 6, Local: 6}} {
		if s.Validate(5) == nil {
			t.Errorf("%+v is accepted", s)
		}
	}
	if err := applied(t, State{Runs: runs}, Change{Evict: &Evict{Offset: 5}}).Validate(5); err != nil {
		t.Error(err)
	}
}
