package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
)

// View is how a command shows a state: once, or again and again.
type View struct {
	format   Format
	Watch    bool
	interval time.Duration
}

// Frame is a state: what -o json and yaml show, and the table of it. steady, if
// set, is the value without what changes by itself, as the time.
type Frame struct {
	Value  any
	Table  func(w io.Writer)
	Steady any
}

const minInterval = 100 * time.Millisecond

func (v *View) Bind(cmd *cobra.Command) {
	v.format.Bind(cmd)
	cmd.Flags().BoolVarP(&v.Watch, "watch", "w", false, "refresh until Ctrl-C: redraw on a terminal, otherwise print a line per change")
	cmd.Flags().DurationVar(&v.interval, "interval", 2*time.Second, "with --watch: refresh interval")
}

// Run shows what look finds. verdict, which may be nil, is the command's result
// when it does not watch.
func (v *View) Run(cmd *cobra.Command, look func() (Frame, error), verdict func() error) error {
	if v.Watch {
		return v.follow(cmd, look)
	}
	s, err := look()
	if err != nil {
		return err
	}
	if err := Render(cmd, v.format, s.Value, s.Table); err != nil || verdict == nil {
		return err
	}
	return verdict()
}

// follow looks until the command is interrupted. What fails is said and tried
// again: one watches while nodes come and go.
func (v *View) follow(cmd *cobra.Command, look func() (Frame, error)) error {
	if v.interval < minInterval {
		return exitcode.Invalid(fmt.Errorf("--interval is %s: it must be at least %s", v.interval, minInterval))
	}
	var show watcher = &changeLog{out: cmd.OutOrStdout(), errs: cmd.ErrOrStderr(), format: v.format}
	if s := ScreenOf(cmd.OutOrStdout()); s.Terminal && v.format == "table" {
		show = &redrawn{out: cmd.OutOrStdout(), every: v.interval}
	}
	tick := time.NewTicker(v.interval)
	defer tick.Stop()
	for {
		s, err := look()
		var usage exitcode.UsageError
		switch {
		case cmd.Context().Err() != nil:
			return nil // how one ends it
		case errors.As(err, &usage):
			return err
		case err != nil:
			err = show.failed(err)
		default:
			err = show.state(s)
		}
		if err != nil {
			return err
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}

// watcher shows one state after the other.
type watcher interface {
	state(s Frame) error
	failed(err error) error
}

// redrawn draws each state over the one before.
type redrawn struct {
	out   io.Writer
	every time.Duration
	last  string // the last state
	drawn bool
}

func (r *redrawn) state(s Frame) error {
	var text bytes.Buffer
	s.Table(&text)
	r.last = text.String()
	return r.draw("")
}

func (r *redrawn) failed(err error) error {
	return r.draw(Bad("not reached now: " + textio.Printable(FirstLine([]byte(err.Error())))).String())
}

func (r *redrawn) draw(problem string) error {
	scr := ScreenOf(r.out)
	head := fmt.Sprintf("%s, every %s; Ctrl-C ends", time.Now().Format(time.TimeOnly), r.every)
	if problem != "" {
		head += "; " + problem
	}
	text := scr.layout(head + "\n\n" + r.last)
	lines := strings.SplitAfter(text, "\n")
	if scr.height > 2 && len(lines) > scr.height { // else the top would scroll away
		hidden := len(lines) - scr.height + 1
		lines = append(lines[:scr.height-2], fmt.Sprintf("… and %s", Plural(hidden, "line", "lines")))
	}
	var b strings.Builder
	if b.WriteString("\x1b[H"); !r.drawn {
		b.WriteString("\x1b[2J")
		r.drawn = true
	}
	for _, line := range lines {
		b.WriteString(strings.ReplaceAll(line, "\n", "\x1b[K\n"))
	}
	b.WriteString("\x1b[J")
	_, err := io.WriteString(r.out, b.String())
	return err
}

// changeLog prints what has changed: of a table its lines, else the whole document
// in one line.
type changeLog struct {
	out, errs io.Writer
	format    Format
	last      []change
	problem   string
}

// change is a line to print, and what it is known by.
type change struct{ key, line string }

func (c *changeLog) failed(err error) error {
	if text := err.Error(); text != c.problem {
		c.problem = text
		fmt.Fprintf(c.errs, "raftsman: %s; retrying\n", textio.PrintableLines(text))
	}
	return nil
}

func (c *changeLog) state(s Frame) error {
	c.problem = ""
	now, err := c.lines(s)
	if err != nil {
		return err
	}
	for _, line := range changes(c.last, now) {
		if c.format == "table" {
			line = time.Now().UTC().Format(time.RFC3339) + "  " + line
		}
		if _, err := io.WriteString(c.out, line); err != nil {
			return err
		}
	}
	c.last = now
	return nil
}

// lines are what is compared.
func (c *changeLog) lines(s Frame) (lines []change, err error) {
	if c.format == "table" {
		var raw bytes.Buffer
		s.Table(&raw)
		laid := strings.SplitAfter(screen{}.layout(raw.String()), "\n")
		for i, key := range strings.Split(raw.String(), "\n") {
			if key != "" {
				lines = append(lines, change{key, laid[i]})
			}
		}
		return lines, nil
	}
	line, err := c.document(s.Value)
	key := line
	if s.Steady != nil && err == nil {
		key, err = c.document(s.Steady)
	}
	return []change{{key, line}}, err
}

// document is a value in one line of JSON, or as a YAML document.
func (c *changeLog) document(value any) (string, error) {
	var buf bytes.Buffer
	if c.format == "yaml" {
		buf.WriteString("---\n")
		if err := EncodeYAML(&buf, value); err != nil {
			return "", fmt.Errorf("encode as YAML: %w", err)
		}
		return buf.String(), nil
	}
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(value); err != nil {
		return "", fmt.Errorf("encode as JSON: %w", err)
	}
	return string(textio.PrintableJSON(buf.Bytes())), nil
}

// changes are the lines of now that were not there, and those rows of the last
// table that are gone: none begins with the same cell.
func changes(last, now []change) (out []string) {
	for _, c := range now {
		if !slices.ContainsFunc(last, func(l change) bool { return l.key == c.key }) {
			out = append(out, c.line)
		}
	}
	first := func(c change) string { cell, _, _ := strings.Cut(c.key, "\t"); return cell }
	for _, l := range last {
		if strings.Contains(l.key, "\t") && !slices.ContainsFunc(now, func(c change) bool { return first(c) == first(l) }) {
			out = append(out, "gone: "+l.line)
		}
	}
	return out
}
