package seglog

import (
	"bytes"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestStateLimits(t *testing.T) {
	st := State{Next: 2, Segments: []SegmentInfo{{Bytes: 61}, {Base: 1, LastOffset: 1, Bytes: 61}}}
	c, s := &st.Compacted, &st.Segments[1]
	const unbounded = 99
	for i, f := range []struct {
		field       *int64
		least, most int64
	}{
		{&st.Start, 0, 2}, {&c.Seq, 0, unbounded}, {&c.UpTo, 0, 2}, {&c.Pass, 0, unbounded}, {&c.Done, 0, 2},
		{&s.Base, 1, 1}, {&s.LastOffset, 1, 1}, {&s.Bytes, 61, unbounded}, {&s.Generation, 0, 0},
	} {
		for _, v := range []int64{f.least - 1, f.most + 1, f.most, f.least} {
			*f.field = v
			expect.That(i, v, st.Validate() == nil).Is(t, i, v, v >= f.least && (v <= f.most || f.most == unbounded))
		}
	}
	negative := State{Compacted: Compacted{Generation: -1}}
	expect.That(negative.Validate(), st.Plain(), negative.Plain(), State{Sealed: true}.Plain(), State{Segments: []SegmentInfo{{Generation: 1}}}.Plain()).
		Is(t, expect.Error, true, false, false, false)
}

func TestSegmentNames(t *testing.T) {
	const base = "00000000000000000009"
	for name, ok := range map[string]bool{base + ".log": true, base + "-0000000001.log": true, base: false, base + ".index": false, "9.log": false,
		base + "-0000000000.log": false, base + "-1.log": false, "+" + base[1:] + ".log": false, "x-0000000001.log": false} {
		got, found := SegmentBase("dir/" + name)
		expect.That(name, found, found && got == 9, IsSegment(name)).Is(t, name, ok, ok, ok)
	}
}

func TestOptionLimits(t *testing.T) {
	r := newRig(t, 0)
	for _, o := range []Options{{Dir: "d", Writer: r.w}, {FS: r.fs, Writer: r.w}, {FS: r.fs, Dir: "d"}} {
		expect.That(errOf(Open(o, State{}))).Is(t, expect.Error)
	}
	for n, valid := range map[[2]int]bool{{-1, 1}: false, {1, -1}: false, {MaxSegmentBytes, 1 << 20}: true, {MaxSegmentBytes + 1, 1}: false, {1, 1<<20 + 1}: false} {
		o := Options{FS: r.fs, Dir: "d", Writer: r.w, SegmentBytes: int64(n[0]), IndexInterval: n[1]}
		expect.That(n, o.setDefaults() == nil).Is(t, n, valid)
	}
	o, w := Options{FS: r.fs, Dir: "d", Writer: r.w}, WriterOptions{}
	expect.NoError(t, o.setDefaults())
	w.setDefaults()
	expect.That(o.SegmentBytes, o.IndexInterval, w.TailBytes, w.ChunkBytes, w.IndexCacheBytes, w.OpenFiles, w.WriteFiles, w.Workers, w.IdleAfter).
		Is(t, 256<<20, 4096, 256<<20, 1<<20, 32<<20, 512, 4096, 2, "5s")
	w.ChunkBytes, w.IdleAfter = 1, 1
	w.setDefaults()
	expect.That(w.ChunkBytes, w.IdleAfter).Is(t, pageSize, "10ms")
	expect.That(r.SetSegmentBytes(MaxSegmentBytes), r.SetSegmentBytes(200), r.SetSegmentBytes(0), r.SetSegmentBytes(MaxSegmentBytes+1)).Is(t, nil, nil, expect.Error, expect.Error)
	r.add(5)
	expect.That(r.Segments(), r.Size()).Is(t, 3, 500)
}

func TestOffsetsOnlyRise(t *testing.T) {
	r, b := newRig(t, 0), rigBytes(t, 0, 1)
	r.Roll(0)
	expect.That(r.Begin(-1), r.Begin(0), r.Begin(5), r.Begin(6), r.Start()).Is(t, ErrOutOfRange, nil, nil, ErrOutOfRange, 5)
	r.add(1)
	for range 2 {
		expect.That(r.Append(b, 5, 1), r.Append(b, 6, 0), r.Append(encode(t, 0, make([]rec, 2)), math.MaxInt64, 1)).Is(t, ErrOutOfRange, expect.Error, ErrOutOfRange)
		r.restart()
	}
	r.Skip(5 + math.MaxInt32)
	expect.That(r.Read(7, 100, true, math.MaxInt64)).Is(t, Data{}, nil)
	r.add(2)
	expect.That(r.Active()).Is(t, 6+math.MaxInt32, true)
	roll(r.Log)
	r.restart()
	expect.That(r.Active()).Is(t, 0, false)
	compactNow(t, r.Log, CompactRequest{Seq: 1, UpTo: math.MaxInt64, SegmentBytes: 1000})
	st := r.State()
	st.Segments[0].Bytes++
	expect.That(r.Segments(), r.SyncTo(st), r.Pin().Serve(st), SyncAll(nil)).Is(t, 2, expect.Error, fs.ErrNotExist, nil)
	r = newRig(t, 0)
	r.Skip(1)
	expect.That(r.Begin(5)).Is(t, ErrOutOfRange)
}

func TestEveryRange(t *testing.T) {
	r := newRig(t, 6)
	r.add(4) // these are in memory
	all, pin := rigBytes(t, 0, 10), r.Pin()
	for from := range int64(10) {
		expect.That(r.OffsetForTimestamp(100+from)).Is(t, from, 100+from, true, nil)
		for to := from; to <= 10; to++ {
			for _, most := range []int64{0, 99, 100, 199, 200, 400} {
				d, err := r.Read(from, int(most), false, to)
				want := all[100*from : 100*min(to, from+most/100, from/4*4+4)]
				expect.That(from, to, most, err, bytes.Equal(flat(d), want)).Is(t, from, to, most, nil, true)
			}
			n := to - from
			requests := []DigestRequest{{To: to}}
			if n > 0 {
				requests = append(requests, DigestRequest{To: 10, MaxBytes: 100 * n}, DigestRequest{To: 10, MaxBatches: int(n)})
			}
			for _, c := range []Cursor{{Segment: 1, Pos: 7}, {Generation: 1, Pos: 7}, {Next: from + 1, Pos: 7}, {Pos: -1}, {Pos: 401}} {
				requests = append(requests, DigestRequest{To: to, Cursor: &c}) // these do not fit, and are ignored
			}
			for _, q := range requests {
				q.From, q.Each = from, true
				d, err := pin.Digest(q)
				expect.That(err, d.First, d.Next, d.Batches, len(d.List), d.Bytes, d.CRC, d.Damage).
					Is(t, nil, from, to, n, n, 100*n, crc32.Checksum(all[100*from:100*to], castagnoli), "[]")
			}
		}
		v, err := pin.Values(t.Context(), ValuesRequest{From: from, To: from + 1}, 0)
		expect.That(err, v.Keys, v.Bytes).Is(t, nil, 1, 2*pin.st.Segments[from/4].Bytes)
		r.SetStart(from)
		expect.That(r.OffsetForTimestamp(0)).Is(t, from, 100+from, true, nil)
	}
	d, _ := pin.Digest(DigestRequest{To: 4, MaxBatches: 3})
	r.disk.BytesRead()
	d, err := pin.Digest(DigestRequest{From: 3, To: 4, Cursor: d.Cursor})
	expect.That(err, d.Cursor, r.disk.BytesRead() < 400).Is(t, nil, &Cursor{Pos: 400, Next: 4, Epoch: 1, CRC: pin.st.Segments[0].CRC}, true)
}

func TestClosedLogRefusesCalls(t *testing.T) {
	r := newRig(t, 6)
	pin := r.Pin()
	expect.NoError(t, r.Close(), r.Close())
	_, _, _, lookup := r.MaxTimestamp()
	for i, err := range []error{lookup, errOf(r.Read(0, 1, true, 6)), r.SyncTo(pin.st), pin.Prove(0), errOf(pin.ReadAt(0, make([]byte, 1), 0)),
		errOf(pin.Digest(DigestRequest{To: 6})), errOf(pin.Values(t.Context(), ValuesRequest{}, 0))} {
		expect.That(i, err, r.disk.Count("")).Is(t, i, ErrClosed, 0)
	}
	r.crash(pin.st)
	expect.That(r.w.Close(), r.Append(rigBytes(t, 6, 7), 6, 1), r.Size()).Is(t, nil, ErrClosed, 600)
}

func TestPinOfOneSegment(t *testing.T) {
	r, buf := newRig(t, 10), make([]byte, 100)
	pin := r.Pin()
	r.SetStart(8)
	expect.That(r.Obsolete(), r.RemoveObsolete(State{Start: 7}), r.Obsolete(), r.RemoveObsolete(r.State()), r.RemoveObsolete(State{}), pin.Held()).Is(t, 800, nil, 400, nil, nil, 800)
	expect.That(errOf(pin.Only(1)), pin.Covers(State{Segments: pin.st.Segments[:1]})).Is(t, fs.ErrNotExist, false)
	only, err := pin.Only(4)
	expect.That(err, r.files("log", ".log"), errOf(pin.ReadAt(0, buf, 0)), errOf(pin.ReadAt(4, buf, -1))).Is(t, nil, "[4 8]", fs.ErrNotExist, fs.ErrInvalid)
	expect.That(io.ReadAll(only)).Is(t, rigBytes(t, 4, 8), nil)
	expect.That(pin.ReadAt(4, buf, 300)).Is(t, 100, nil)
	expect.That(pin.ReadAt(4, buf, 301)).Is(t, 99, io.EOF)
	expect.That(pin.Close(), pin.Held(), r.files("log", ""), r.disk.OpenFiles()).Is(t, nil, 0, "[8.log]", 0)
}
