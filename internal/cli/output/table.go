package output

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// screen is where tables are shown.
type screen struct {
	Terminal bool
	colour   bool
	Width    int // in columns; 0: no limit
	height   int // in lines; 0: no limit

	allColumns bool // no column may be left out
}

// ScreenOf looks what w is now: a terminal's size changes.
func ScreenOf(w io.Writer) screen {
	if i, ok := w.(*interruptible); ok {
		w = i.w
	}
	f, ok := w.(*os.File)
	if !ok || !IsTerminal(f) {
		return screen{}
	}
	s := screen{Terminal: true, colour: os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb", Width: 80, height: 24}
	if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil && size.Col > 0 && size.Row > 0 {
		s.Width, s.height = int(size.Col), int(size.Row)
	}
	return s
}

// Tone is text in a colour, on terminals that shall have colours.
type Tone struct{ code, text string }

func Good(text string) Tone { return Tone{"32", text} }

func Warn(text string) Tone { return Tone{"33", text} }

func Bad(text string) Tone { return Tone{"31", text} }

func Note(text string) Tone { return Tone{"36", text} }

func bold(text string) Tone { return Tone{"1", text} }

func dim(text string) Tone { return Tone{"2", text} }

var (
	colours = regexp.MustCompile("\x1b\\[[0-9;]*m")
	toned   = regexp.MustCompile("^\x1b\\[([0-9;]+)m(.*)\x1b\\[0m$")
)

func (t Tone) String() string {
	if t.text == "" {
		return ""
	}
	return "\x1b[" + t.code + "m" + t.text + "\x1b[0m"
}

// Visible is how many columns a text takes.
func Visible(text string) int { return utf8.RuneCountInString(colours.ReplaceAllString(text, "")) }

// Cells writes one line of a table.
func Cells(w io.Writer, values ...any) {
	texts := make([]string, len(values))
	for i, v := range values {
		if t, ok := v.(Tone); ok {
			texts[i] = Tone{t.code, textio.Printable(t.text)}.String()
		} else {
			texts[i] = textio.Printable(fmt.Sprint(v))
		}
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

// Heading writes the names of a table's columns.
func Heading(w io.Writer, names ...string) {
	texts := make([]string, len(names))
	for i, n := range names {
		texts[i] = bold(n).String()
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

// columnGap lies between two columns.
const columnGap = 2

// layout puts cells that are separated by tabs below each other. A column goes on
// through all lines that have a cell after it, as in text/tabwriter. See fit for
// tables that are wider than the screen.
func (s screen) layout(text string) string {
	var (
		out   strings.Builder
		block [][]string
		ranks []rank // if the block begins with a heading
	)
	flush := func() {
		if s.Width == 0 || len(block) == 0 || !s.fit(&out, block, ranks) {
			writeBlock(&out, block)
		}
		block, ranks = nil, nil
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		heading := strings.HasPrefix(line, "\x1b[1m") // only Heading writes in bold
		if s.Width > 0 && (heading || ranks != nil && strings.Count(line, "\t")+1 != len(ranks)) {
			flush()
		}
		if heading {
			ranks, line = ranksOf(line), withoutMarks.Replace(line)
		}
		if !s.colour {
			line = colours.ReplaceAllString(line, "")
		}
		if strings.Contains(line, "\t") {
			block = append(block, strings.Split(line, "\t"))
			continue
		}
		flush()
		if s.Width > 0 && Visible(line) > s.Width {
			line = strings.Join(wrapCell(line, s.Width), "\n")
		}
		out.WriteString(line + "\n")
	}
	flush()
	return out.String()
}

// writeBlock lays out lines that follow each other and have more than one cell.
func writeBlock(out io.Writer, rows [][]string) {
	widths := make([][]int, len(rows)) // of each cell but the last of a line
	for i, row := range rows {
		widths[i] = make([]int, len(row)-1)
	}
	for i, row := range rows {
		for k := range len(row) - 1 {
			if i > 0 && k < len(widths[i-1]) {
				widths[i][k] = widths[i-1][k]
				continue
			}
			for j := i; j < len(rows) && k < len(widths[j]); j++ {
				widths[i][k] = max(widths[i][k], Visible(rows[j][k]))
			}
		}
	}
	for i, row := range rows {
		var line strings.Builder
		for k, cell := range row {
			line.WriteString(cell)
			if k < len(row)-1 {
				line.WriteString(strings.Repeat(" ", widths[i][k]+columnGap-Visible(cell)))
			}
		}
		fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
	}
}
