package share

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
)

// All numbers are unsigned varints:
//
//	change  op | length, group | term | counter | start + 1 | ranges | in a Redrive: count | token | marks | with Copy: marks
//	marks   n | n × mark
//	ranges  n | n × { first − previous end | end − first | deliveries << 2 + status }
//
// A manifest has ranges in Base64.

// MaxOffset bounds every offset in a State.
const MaxOffset = math.MaxInt64 - 1<<32

var errMalformed = errors.New("the state of a share group is malformed")

// Append appends the change's encoding.
func (c Change) Append(b []byte) []byte {
	if c.Drop {
		c.Op = opDrop
	} else if c.Copy {
		c.Op = opCopy
	}
	b = append(binary.AppendUvarint(append(b, byte(c.Op)), uint64(len(c.Group))), c.Group...)
	for _, n := range [...]uint64{c.Epoch.Term, c.Epoch.Counter, uint64(c.Start + 1)} {
		b = binary.AppendUvarint(b, n)
	}
	if b = c.Ranges.append(b); c.Op == Redrive {
		b = c.Redrives.append(b)
	} else if c.Copy {
		b = appendMarks(b, c.Redrives.Marks)
	}
	return b
}

func (rs Ranges) append(b []byte) []byte {
	b, end := binary.AppendUvarint(b, uint64(len(rs))), int64(0)
	for _, r := range rs {
		for _, n := range [...]int64{r.First - end, r.End - r.First, int64(r.Deliveries)<<2 | int64(r.Status)} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		end = r.End
	}
	return b
}

// DecodeChange splits the first change off b.
func DecodeChange(b []byte) (c Change, rest []byte, err error) {
	d := decoder{rest: b}
	c.Op = Op(d.number(uint64(Update), uint64(opCopy)))
	switch c.Op {
	case opDrop:
		c.Op, c.Drop = Update, true
	case opCopy:
		c.Op, c.Copy = Reset, true
	}
	n := d.number(0, math.MaxInt32)
	if n > uint64(len(d.rest)) {
		return c, nil, errMalformed
	}
	c.Group, d.rest = string(d.rest[:n]), d.rest[n:]
	c.Epoch = Epoch{d.number(0, math.MaxUint64), d.number(0, math.MaxUint64)}
	c.Start = int64(d.number(0, MaxOffset+1)) - 1
	if c.Ranges = d.ranges(); c.Op == Redrive {
		c.Redrives = d.redrives()
	} else if c.Copy {
		c.Redrives.Marks = d.marks()
	}
	return c, d.rest, d.err
}

// MarshalText implements encoding.TextMarshaler.
func (rs Ranges) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, rs.append(nil)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (rs *Ranges) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	d := decoder{rest: b}
	if *rs = d.ranges(); err != nil || len(d.rest) > 0 {
		return errMalformed
	}
	return d.err
}

// A decoder returns only zeros after its first error.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) number(least, most uint64) uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v < least || v > most {
		d.rest, d.err = nil, errMalformed
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) ranges() (rs Ranges) {
	end := uint64(0)
	for range d.number(0, uint64(len(d.rest)/3)) {
		first := end + d.number(0, MaxOffset-end)
		end = first + d.number(1, MaxOffset-first)
		packed := d.number(0, math.MaxInt16<<2|3)
		rs = append(rs, Range{int64(first), int64(end), int16(packed >> 2), Status(packed & 3)})
	}
	return rs
}
