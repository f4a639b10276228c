package output

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// Progress shows how far an operation is: to a person as a bar that is drawn
// anew, else as a line each time the percentage or the reason changes.
type Progress struct {
	W        io.Writer
	Terminal bool
	Width    func() int // of the terminal, in columns
	last     string
	open     bool // the cursor is in a line that was begun
}

func NewProgress(w io.Writer) *Progress {
	return &Progress{W: w, Terminal: ScreenOf(w).Terminal, Width: func() int { return ScreenOf(w).Width }}
}

// Note shows something else, once.
func (p *Progress) Note(text string) { p.Show(text, text) }

func (p *Progress) Show(line, key string) {
	line = textio.Printable(line)
	switch {
	case p.Terminal:
		// A line that wraps could not be drawn over.
		short := []rune(line)
		fmt.Fprintf(p.W, "\r\x1b[K%s", string(short[:min(len(short), max(p.Width()-1, 1))]))
		p.open = true
	case key != p.last:
		fmt.Fprintln(p.W, line)
	}
	p.last = key
}

// End leaves the line.
func (p *Progress) End() {
	if p.open {
		fmt.Fprintln(p.W)
		p.open = false
	}
}

// noticeAfter is how long one waits for an answer without a word.
const noticeAfter = time.Second

// Waiting says what is waited for, if that takes long and a person sees it, until
// stop.
func Waiting(cmd *cobra.Command, what string) (stop func()) {
	began := time.Now()
	return Live(cmd.ErrOrStderr(), func() string {
		if d := time.Since(began); d >= noticeAfter {
			return fmt.Sprintf("waiting for %s, %ds", what, int(d.Seconds()))
		}
		return ""
	})
}

// livePeriod is how often a live line is drawn.
const livePeriod = 250 * time.Millisecond

// Live shows a line that changes, if a person sees it, until stop, which removes
// it. A command that ends at once shows none, and nor does an empty line.
func Live(w io.Writer, line func() string) (stop func()) {
	p := NewProgress(w)
	if !p.Terminal {
		return func() {}
	}
	quit, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(livePeriod)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				if p.open {
					fmt.Fprint(w, "\r\x1b[K")
				}
				return
			case <-tick.C:
				if text := line(); text != "" {
					p.Show(text, text)
				}
			}
		}
	}()
	return func() { close(quit); <-ended }
}
