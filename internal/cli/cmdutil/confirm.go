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

	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// Confirmation guards a destructive command. It asks a person at a terminal, and never a script.
type Confirmation struct{ yes bool }

// Bind adds --yes.
func (c *Confirmation) Bind(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation on a terminal")
}

// Wanted reports whether a person has typed the command, sees the question and can answer it.
func (c *Confirmation) Wanted(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	return !c.yes && ok && leadsForeground(in) && output.ScreenOf(cmd.ErrOrStderr()).Terminal
}

// leadsForeground reports whether this process leads a terminal's foreground process group. An
// interactive shell starts a group for each command line; a script's commands stay in the script's.
func leadsForeground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == os.Getpid()
}

// Confirm is Ask, if the question is wanted.
func (c *Confirmation) Confirm(cmd *cobra.Command, question string) error {
	if !c.Wanted(cmd) {
		return nil
	}
	return Ask(cmd, question)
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
