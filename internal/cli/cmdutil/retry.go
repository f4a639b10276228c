package cmdutil

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cli/output"
)

var (
	errTimeout = errors.New("--timeout has expired")
	// ErrNegativeTimeout refuses a value of --timeout.
	ErrNegativeTimeout = exitcode.Invalid(errors.New("--timeout is negative; use 0 for no limit"))
)

// LimitTime ends the command's context after a timeout, unless that is 0, until restore is called.
func LimitTime(cmd *cobra.Command, timeout time.Duration) (restore func()) {
	if timeout == 0 {
		return func() {}
	}
	parent := cmd.Context()
	ctx, cancel := context.WithTimeoutCause(parent, timeout, errTimeout)
	cmd.SetContext(ctx)
	return func() {
		cancel()
		cmd.SetContext(parent)
	}
}

// WhyEnded says why the command's context has ended.
func WhyEnded(cmd *cobra.Command) string {
	if errors.Is(context.Cause(cmd.Context()), errTimeout) {
		return errTimeout.Error()
	}
	return "interrupted"
}

// Retry repeats an attempt, and shows why, until it succeeds, fails with an exit code of its own, or the
// command's context ends. It returns the error of the last attempt that was not cut short, if there is one.
func Retry(cmd *cobra.Command, attempt func() error) (last error) {
	shown := output.NewProgress(cmd.ErrOrStderr())
	defer shown.End()
	for {
		err := attempt()
		if err == nil || exitcode.Chosen(err) {
			return err
		}
		if last == nil || cmd.Context().Err() == nil {
			last = err
			shown.Note("waiting: " + output.FirstLine([]byte(err.Error())))
		}
		if pace.Sleep(cmd.Context(), PollInterval) != nil {
			return last
		}
	}
}
