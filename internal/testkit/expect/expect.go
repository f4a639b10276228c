// Package expect compares all results of a call in one line of a test.
package expect

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// A matcher stands for every result that it accepts.
type matcher func(got any) bool

var (
	// Any matches every result.
	Any = matcher(func(any) bool { return true })
	// Error matches every error but nil.
	Error = matcher(func(got any) bool { _, ok := got.(error); return ok })
)

// Results are the values that a test has seen.
type Results []any

// That takes the results of a call, or any other values.
func That(got ...any) Results { return got }

// Is ends the test unless each result matches: an error by errors.Is, and other values if they print alike.
func (r Results) Is(t testing.TB, want ...any) {
	t.Helper()
	if !slices.EqualFunc(r, want, matches) {
		t.Fatalf("\n got %+v\nwant %+v", r, want)
	}
}

func matches(got, want any) bool {
	switch want := want.(type) {
	case matcher:
		return want(got)
	case error:
		err, _ := got.(error)
		return errors.Is(err, want)
	}
	return fmt.Sprint(got) == fmt.Sprint(want)
}

// NoError ends the test if one of the errors is not nil.
func NoError(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
