package cmdutil

import (
	"github.com/raftsman/raftsman/internal/cli/exitcode"
)

// compatVariable set to 1 selects the behaviour of 0.1.0 where 0.2.0 contradicts it. This file has
// all that it changes. Never add to it: a later release must not contradict an earlier one.
const compatVariable = "RAFTSMAN_COMPAT"

func firstRelease() bool { return variable(compatVariable) == "1" }

// KeepsBlankLines reports whether produce treats a blank line like any other.
func KeepsBlankLines() bool { return firstRelease() }

// ContinuesAfterFailure reports whether produce writes the remaining lines after one has failed.
func ContinuesAfterFailure() bool { return firstRelease() }

// CompatibleExit returns a command's error with the exit code that the caller expects.
func CompatibleExit(err error) error {
	if firstRelease() && exitcode.IsPermanent(err) {
		return exitcode.With(exitcode.Failed, err)
	}
	return err
}

// loginVariables returns the variables that a script for 0.1.0 may use for its own purposes.
func loginVariables() (user, profile string) {
	if firstRelease() {
		return "", ""
	}
	return variable("RAFTSMAN_USER"), variable("RAFTSMAN_PROFILE")
}
