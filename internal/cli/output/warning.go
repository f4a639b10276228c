package output

import (
	"fmt"
	"io"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// Warnf prints a warning, which does not change the command's result.
func Warnf(stderr io.Writer, format string, args ...any) {
	fmt.Fprintln(stderr, "warning:", textio.PrintableLines(fmt.Sprintf(format, args...)))
}
