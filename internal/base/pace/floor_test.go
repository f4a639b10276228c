package pace

import (
	"slices"
	"testing"
	"time"
)

func TestFloor(t *testing.T) {
	var f Floor
	got := []time.Duration{f.Load()}
	for _, sample := range []time.Duration{100, 500, 600, 40} {
		f.Note(sample)
		got = append(got, f.Load())
	}
	if want := []time.Duration{0, 100, 200, 300, 40}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFloorDoesNotRiseUnderLoad(t *testing.T) {
	var f Floor
	var got []time.Duration
	for _, sample := range []time.Duration{100, 500, 40} {
		f.NoteLoaded(sample)
		got = append(got, f.Load())
	}
	if want := []time.Duration{100, 100, 40}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
