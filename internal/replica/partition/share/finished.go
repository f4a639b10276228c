package share

import (
	"encoding/base64"
	"hash/fnv"
	"strings"
)

// Finished is the set of offsets that a group is done with, including those below its start. Backups and mirrors
// copy it. It is the text of Ranges, so equal sets are equal strings. The zero value means that the set is unknown.
// That and a malformed one count as empty, which can only cause duplicates.
//
// A dot and the group's Redrives.Marks follow, if it has any. They must only be copied together with the set:
// a used letter whose job still counted as finished would lose that job.
type Finished string

// opCopy encodes a Reset with Copy.
const opCopy Op = 8

// MaxFinished bounds the bytes of all of a group's sets in one message.
const MaxFinished = 4 << 20

// Finished is unknown while the start is Unset.
func (g *Group) Finished() Finished {
	if g.Start == Unset {
		return ""
	}
	return append(Ranges{{End: g.Start, Status: Done}}, g.Ranges...).finished().withMarks(g.Redrives.Marks)
}

func (f Finished) withMarks(marks []uint64) Finished {
	if len(marks) == 0 {
		return f
	}
	return f + "." + Finished(base64.StdEncoding.EncodeToString(appendMarks(nil, marks)))
}

func (f Finished) marks() []uint64 {
	_, text, _ := strings.Cut(string(f), ".")
	b, err := base64.StdEncoding.DecodeString(text)
	d := decoder{rest: b}
	if marks := d.marks(); err == nil && d.err == nil {
		return marks
	}
	return nil
}

// Into adds a known set to a Reset.
func (f Finished) Into(c *Change) {
	c.Copy, c.Ranges, c.Redrives.Marks = f != "", f.Ranges(), f.marks()
}

// Below returns the set of all offsets below end.
func Below(end int64) Finished { return Ranges{{End: min(end, MaxOffset), Status: Done}}.finished() }

func (rs Ranges) done() (done Ranges) {
	for _, r := range rs {
		if r.Status == Done && r.First < r.End {
			done = done.add(r)
		}
	}
	return done
}

func (rs Ranges) finished() Finished {
	text, _ := rs.done().MarshalText() // it never fails
	return Finished(text)
}

// Ranges returns the offsets.
func (f Finished) Ranges() (rs Ranges) {
	if text, _, _ := strings.Cut(string(f), "."); len(f) > MaxFinished || rs.UnmarshalText([]byte(text)) != nil {
		return nil
	}
	return rs.done()
}

// Intersect returns the offsets that are in both sets, with the marks of f.
func (f Finished) Intersect(other Finished) Finished {
	var both Ranges
	for a, b := f.Ranges(), other.Ranges(); len(a) > 0 && len(b) > 0; {
		end := min(a[0].End, b[0].End)
		both = append(both, Range{First: max(a[0].First, b[0].First), End: end, Status: Done})
		a, b = a.after(end), b.after(end)
	}
	return both.finished().withMarks(f.marks())
}

// From returns the state after a Reset to start with this set.
func (f Finished) From(start int64) *Group {
	return (&Group{Start: start, Redrives: Redrives{Marks: f.marks()}}).With(Unset, f.Ranges())
}

// Sum returns a checksum.
func (f Finished) Sum() uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(f))
	return hash.Sum64()
}

// Within returns f and takes its bytes from room, or else returns only the offsets below start.
func (f Finished) Within(room *int, start int64) Finished {
	if len(f) > *room {
		return Below(start)
	}
	*room -= len(f)
	return f
}
