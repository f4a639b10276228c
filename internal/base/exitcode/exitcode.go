package exitcode

import (
	"errors"
	"fmt"
	"strings"
)

// Exit codes.
const (
	Failed     = 1 // trying again may help
	Usage      = 2 // the command line, the configuration or the input is wrong
	Refused    = 3 // a request was refused, or an operation has failed
	Cancelled  = 4 // somebody did not want it
	Unfinished = 5 // it goes on, or nobody knows

	Degraded = Failed  // of cluster health
	Broken   = Refused // of cluster health
)

// Error has an exit code of its own. Without an error nothing is printed:
// the output says it all.
type Error struct {
	Code int
	error
}

func (e Error) Unwrap() error { return e.error }

// Error is for callers that want a text all the same.
func (e Error) Error() string {
	if e.error == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.error.Error()
}

// UsageError makes the exit code exitUsage.
type UsageError struct{ error }

func (e UsageError) Unwrap() error { return e.error }

// With gives an error, which may be nil, an exit code.
func With(code int, err error) error { return Error{Code: code, error: err} }

// Invalid marks an error of the command line or the configuration.
func Invalid(err error) error { return UsageError{err} }

// Refusef is an error that a retry will not cure.
func Refusef(format string, args ...any) error {
	return With(Refused, fmt.Errorf(format, args...))
}

// Chosen reports whether an error was given an exit code.
func Chosen(err error) bool { return errors.As(err, new(Error)) || errors.As(err, new(UsageError)) }

// Silent reports whether an error has only an exit code, and nothing to print.
func Silent(err error) bool {
	var exit Error
	return errors.As(err, &exit) && exit.error == nil
}

func Of(err error) int {
	var (
		exit  Error
		usage UsageError
	)
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage), strings.HasPrefix(err.Error(), "unknown command"), strings.HasPrefix(err.Error(), "required flag"):
		return Usage
	}
	return Failed
}
