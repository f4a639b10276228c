package partition

import (
	"errors"
	"fmt"
	"testing"
)

// expect has assertions that take one line each.
type expect struct{ *testing.T }

func (e expect) is(got, want error) {
	e.Helper()
	if !errors.Is(got, want) {
		e.Fatalf("got %v, want %v", got, want)
	}
}

// prints returns a function that compares its arguments, as fmt.Sprintln formats them, with want.
func (e expect) prints(want ...any) func(got ...any) {
	return func(got ...any) {
		e.Helper()
		if fmt.Sprintln(got...) != fmt.Sprintln(want...) {
			e.Errorf("got %v, want %v", got, want)
		}
	}
}

// errOf returns the last result of a call.
func errOf(results ...any) error {
	err, _ := results[len(results)-1].(error)
	return err
}

// valueOf returns the result of a call that must succeed.
func valueOf[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
