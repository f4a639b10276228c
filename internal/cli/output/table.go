package output

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/textio"
)

// screen is where tables are shown.
type screen struct {
	Terminal bool
	colour   bool
	Width    int // in columns; 0: no limit
	height   int // in lines; 0: no limit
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

// Column is a name for Heading. A pipe or a file gets the released name, which scripts may look for.
func Column(name, released string) string { return "\x00" + name + "\x00" + released + "\x00" }

var twoNames = regexp.MustCompile("\x00(.*?)\x00(.*?)\x00")

// columnGap lies between two columns; no column is made narrower than
// narrowColumn.
const (
	columnGap    = 2
	narrowColumn = 6
)

// layout puts cells that are separated by tabs below each other. A column goes on
// through all lines that have a cell after it, as in text/tabwriter. Tables that
// are wider than the screen have their widest columns narrowed: what is in them
// goes on in further lines, nothing is cut off.
func (s screen) layout(text string) string {
	name := "$2"
	if s.Terminal {
		name = "$1"
	}
	text = twoNames.ReplaceAllString(text, name)
	if !s.colour {
		text = colours.ReplaceAllString(text, "")
	}
	var (
		out   strings.Builder
		block [][]string
	)
	flush := func() {
		s.block(&out, block)
		block = nil
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if strings.Contains(line, "\t") {
			block = append(block, strings.Split(line, "\t"))
			continue
		}
		flush()
		lines := []string{line}
		if s.Width > 0 && Visible(line) > s.Width {
			lines = wrapCell(line, s.Width)
		}
		for _, l := range lines {
			out.WriteString(l + "\n")
		}
	}
	flush()
	return out.String()
}

// block lays out lines that follow each other and have more than one cell.
func (s screen) block(out io.Writer, rows [][]string) {
	if s.Width > 0 {
		rows = narrow(rows, s.Width)
	}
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

// narrow wraps cells so that no line is wider than width, if that can be.
func narrow(rows [][]string, width int) [][]string {
	var widest []int
	for _, row := range rows {
		for k, cell := range row {
			if k == len(widest) {
				widest = append(widest, 0)
			}
			widest[k] = max(widest[k], Visible(cell))
		}
	}
	limit := width - columnGap*(len(widest)-1)
	if sum(widest, limit) <= limit {
		return rows
	}
	most := narrowColumn // that a column may have
	for m := limit; m > narrowColumn; m-- {
		if sum(widest, m) <= limit {
			most = m
			break
		}
	}
	var wrapped [][]string
	for _, row := range rows {
		wrapped = append(wrapped, wrapRow(row, most)...)
	}
	return wrapped
}

// sum is how wide columns are together when none is wider than most.
func sum(widths []int, most int) (n int) {
	for _, w := range widths {
		n += min(w, most)
	}
	return n
}

// wrapRow is a row as several lines, the later ones with what did not fit.
func wrapRow(row []string, most int) [][]string {
	pieces, lines := make([][]string, len(row)), 1
	for k, cell := range row {
		pieces[k] = wrapCell(cell, most)
		lines = max(lines, len(pieces[k]))
	}
	out := make([][]string, lines)
	for i := range out {
		out[i] = make([]string, len(row))
		for k, p := range pieces {
			if i < len(p) {
				out[i][k] = p[i]
			}
		}
	}
	return out
}

// wrapCell cuts a text where a word ends, else after a sign that separates, else
// anywhere.
func wrapCell(text string, most int) (lines []string) {
	if m := toned.FindStringSubmatch(text); m != nil {
		for _, piece := range wrapCell(m[2], most) {
			lines = append(lines, Tone{m[1], piece}.String())
		}
		return lines
	}
	left := []rune(text)
	for len(left) > most {
		cut, next := most, most
		if i := lastIndex(left[:most+1], " "); i > 0 {
			cut, next = i, i+1
		} else if i := lastIndex(left[:most], ",:;/_-."); i >= most/2 {
			cut, next = i+1, i+1
		}
		lines = append(lines, string(left[:cut]))
		left = left[next:]
	}
	return append(lines, string(left))
}

func lastIndex(text []rune, of string) int {
	for i, r := range slices.Backward(text) {
		if strings.ContainsRune(of, r) {
			return i
		}
	}
	return -1
}
