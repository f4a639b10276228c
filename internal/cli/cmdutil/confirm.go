package cmdutil

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// Confirmation guards a destructive command. It asks a person at a terminal, and a script needs --yes.
type Confirmation struct{ yes bool }

// Bind adds --yes.
func (c *Confirmation) Bind(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "go ahead without a question")
}

// Given reports whether the command has --yes, so that it need not find out what to ask.
func (c *Confirmation) Given() bool { return c.yes }

// Confirm returns nil with --yes, or if a person answers yes. The question says what would be destroyed,
// and is also part of the refusal when nobody can be asked.
func (c *Confirmation) Confirm(cmd *cobra.Command, question string) error {
	switch {
	case c.yes:
		return nil
	case !Typed(cmd):
		return exitcode.Refusef("%s Nobody at a terminal can be asked, so nothing was done; --yes goes ahead", question)
	}
	return Ask(cmd, question)
}

// ConfirmIfTyped lets a script go ahead. It is for a command that destroys nothing, or that has consent from another flag.
func (c *Confirmation) ConfirmIfTyped(cmd *cobra.Command, question string) error {
	if c.yes || !Typed(cmd) {
		return nil
	}
	return Ask(cmd, question)
}

// Typed reports whether a person has typed the command, sees a question and can answer it. A terminal
// is not enough: a script that has one, as in many CI systems, would wait for ever.
func Typed(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	return ok && leadsForeground(in) && output.ScreenOf(cmd.ErrOrStderr()).Terminal
}

// leadsForeground reports whether this process leads a terminal's foreground process group. An
// interactive shell starts a group for each command line; a script's commands stay in the script's.
func leadsForeground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == os.Getpid()
}

// Ask returns nil only if the answer is yes. Names in the question must be printable.
func Ask(cmd *cobra.Command, question string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s [y/N] ", question)
	answer, err := ReadAnswer(cmd)
	if answer = strings.ToLower(answer); err == nil && answer != "y" && answer != "yes" {
		return exitcode.With(exitcode.Cancelled, errors.New("not confirmed; nothing was done (--yes skips the confirmation)"))
	}
	return err
}

// ReadAnswer reads a line. After an interrupt it returns at once, and the read ends with the process.
func ReadAnswer(cmd *cobra.Command) (string, error) {
	type answer struct {
		line string
		err  error
	}
	read := make(chan answer, 1)
	go func() {
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		read <- answer{line, err}
	}()
	select {
	case a := <-read:
		if a.err != nil && !errors.Is(a.err, io.EOF) {
			return "", fmt.Errorf("read the answer: %w", a.err)
		}
		return strings.TrimSpace(a.line), nil
	case <-cmd.Context().Done():
		return "", exitcode.With(exitcode.Cancelled, errors.New("interrupted; nothing was done"))
	}
}
