package cmdutil

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/raftsman/raftsman/internal/base/textio"
)

const maxPassword = 1024

// ReadPassword reads one line, whose end and byte order mark are not part of the password.
func ReadPassword(stdin io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(stdin, 8*maxPassword))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	text, err = textio.Decode(text)
	switch text = bytes.TrimRight(text, "\n"); {
	case len(text) == 0:
		return "", errors.New("the password on standard input is empty")
	case err != nil || len(text) > maxPassword || bytes.ContainsAny(text, "\r\n"):
		return "", fmt.Errorf("the password must be one line of at most %d bytes, in UTF-8 or in UTF-16 with a byte order mark", maxPassword)
	}
	return string(text), nil
}
