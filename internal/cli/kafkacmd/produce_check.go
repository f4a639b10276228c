package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/bootstrap/resources"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// maxReported invalid lines are named; the others are counted.
const maxReported = 5

// checkedLines are the first lines of a file that has been checked. Keeping them spares parsing them again.
type checkedLines struct {
	lines []inputLine
	limit int   // the sizeLimit that they meet
	bytes int64 // that they take in memory
	more  bool  // the file has lines for which there was no room
}

// keepBytes is the memory for checkedLines. Plain lines get none, because reading them again costs no more.
func (p *produceFlags) keepBytes() int64 {
	hasSchema := slices.ContainsFunc(p.schemas[:], func(s schemaFlags) bool { return s.subject != "" || s.id != 0 })
	if p.format != "json" && !hasSchema {
		return 0
	}
	memory, _ := resources.FindMemory()
	return memory.Requests() / 2 // the garbage collector lets the heap grow to twice as much
}

// These are about what a line and each of its headers take in memory, beside their content.
const lineOverhead, headerOverhead = 320, 80

func (c *checkedLines) keep(l inputLine, room int64) {
	c.bytes += lineOverhead
	if l.record != nil {
		c.bytes += int64(batchSize(l.record) + headerOverhead*len(l.record.Headers))
	}
	c.more = c.bytes > room
	if !c.more {
		c.lines = append(c.lines, l)
	}
}

// check reads a source that can be read twice, and returns its invalid lines.
func (in *input) check(ctx context.Context, source io.Reader) error {
	file, ok := source.(*os.File)
	if !ok || in.skipInvalid {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	var errs []error
	invalid := 0
	in.checked = &checkedLines{limit: in.limit.bytes}
	err = in.each(ctx, io.NewSectionReader(file, start, math.MaxInt64-start), in.fromLine, func(l inputLine) error {
		in.checked.keep(l, in.keepBytes)
		if l.invalid != nil {
			if invalid++; invalid <= maxReported {
				errs = append(errs, l.invalid)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w; nothing was written", err)
	}
	if invalid > 0 {
		return exitcode.With(exitcode.Usage, fmt.Errorf("%w\n%s invalid, so nothing was written; --skip-invalid writes the others", errors.Join(errs...), output.Plural(invalid, "line is", "lines are")))
	}
	return nil
}

// all calls f for the lines from --from-line on: for those that check has kept, and then for the rest of the source.
func (in *input) all(ctx context.Context, source io.Reader, f func(inputLine) error) error {
	checked, from := in.checked, in.fromLine
	if checked == nil || checked.limit != in.limit.bytes { // a topic that was created since may take less
		return in.each(ctx, source, from, f)
	}
	for i, l := range checked.lines {
		if ctx.Err() != nil {
			return errInterrupted
		}
		checked.lines[i].record = nil // its memory is free once it has been written
		if err := f(l); err != nil {
			return err
		}
		from = l.number + 1
	}
	if !checked.more {
		return nil
	}
	return in.each(ctx, source, from, f)
}
