package seglog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// keyed is a log of keyed records and what it must hold.
type keyed struct {
	r    *rand.Rand
	all  []rec // every record ever appended, by offset
	now  int64
	seq  int64
	base []record.Batch // as appended, to replay
}

// batch makes a random batch of updates and deletes, and of records without a key, which
// are from before the topic was compacted. Some have the time of the append.
func (k *keyed) batch(t testing.TB, keys int) record.Batch {
	n := 1 + k.r.IntN(6)
	recs := make([]rec, n)
	for i := range recs {
		k.now += int64(k.r.IntN(5))
		recs[i] = rec{Timestamp: max(0, k.now-int64(k.r.IntN(3))), Key: fmt.Appendf(nil, "key-%d", k.r.IntN(keys))}
		if k.r.IntN(4) > 0 {
			recs[i].Value = bytes.Repeat([]byte{byte('a' + k.r.IntN(20))}, k.r.IntN(200))
		}
		if k.r.IntN(10) == 0 {
			recs[i].Key = nil
		}
	}
	codec := []int{0, 0, 1, 2, 3, 4, recordtest.XerialSnappy}[k.r.IntN(7)]
	b := encode(t, codec, recs)
	if k.r.IntN(4) == 0 {
		b.SetMaxTimestamp(k.now, true)
		for i := range recs {
			recs[i].Timestamp = k.now
		}
	}
	for i := range recs {
		recs[i].Offset = int64(len(k.all))
		k.all = append(k.all, recs[i])
	}
	k.base = append(k.base, b)
	return b
}

func (k *keyed) append(t testing.TB, l *Log, keys int) {
	t.Helper()
	_, next := l.Offsets()
	b := k.batch(t, keys)
	if err := l.Append(b, next, 1); err != nil {
		t.Fatal(err)
	}
}

// upTo is where the last sealed segment ends.
func upTo(st State) (end int64) {
	for i, info := range st.Segments {
		if i < len(st.Segments)-1 || st.Sealed {
			end = info.LastOffset + 1
		}
	}
	return end
}

// readAllRecords reads the log as a consumer does, and checks that offsets rise and
// that each record is one that was appended there.
func readAllRecords(t testing.TB, l *Log, all []rec) (recs []rec) {
	t.Helper()
	offset, next := l.Offsets()
	for offset < next {
		d, err := l.Read(offset, 4000, true, math.MaxInt64)
		if err != nil {
			t.Fatalf("read at %d: %v", offset, err)
		}
		if d.Len() == 0 {
			t.Fatalf("read at %d of %d: nothing", offset, next)
		}
		end := d.Next()
		for rest := flat(d); len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.NextBatch(rest); err != nil {
				t.Fatal(err)
			}
			if err := b.ValidateStored(); err != nil {
				t.Fatal(err)
			}
			err := record.Records(b, func(o, ts int64, key, value []byte) bool {
				if o >= offset {
					recs = append(recs, rec{Offset: o, Timestamp: ts, Key: bytes.Clone(key), Value: slices.Clone(value)})
				}
				return true
			})
			if err != nil {
				t.Fatalf("batch at %d: %v", b.BaseOffset(), err)
			}
		}
		if end <= offset {
			t.Fatalf("read at %d ends at %d", offset, end)
		}
		offset = end
	}
	last := int64(-1)
	for _, r := range recs {
		if r.Offset <= last {
			t.Fatalf("offset %d after %d", r.Offset, last)
		}
		last = r.Offset
		want := all[r.Offset]
		if want.Timestamp != r.Timestamp || !bytes.Equal(want.Key, r.Key) || !bytes.Equal(want.Value, r.Value) || (want.Value == nil) != (r.Value == nil) {
			t.Fatalf("record at %d is %q at %d, not %q at %d", r.Offset, r.Key, r.Timestamp, want.Key, want.Timestamp)
		}
	}
	return recs
}

// checkCompacted compares what a consumer reads with what was appended: each key
// has its last value, a deleted one has a tombstone last or nothing at all, and
// below end nothing but the last record of each key is left. Records without a key may
// go at any time.
func checkCompacted(t testing.TB, l *Log, all []rec, end int64) {
	t.Helper()
	start, _ := l.Offsets()
	lastOf := make(map[string]int64)
	lastBelow := make(map[string]int64)
	for _, r := range all {
		lastOf[string(r.Key)] = r.Offset
		if r.Offset < end {
			lastBelow[string(r.Key)] = r.Offset
		}
	}
	got := make(map[string]rec)
	for _, r := range readAllRecords(t, l, all) {
		got[string(r.Key)] = r
		if r.Offset < end && (r.Key == nil || lastBelow[string(r.Key)] != r.Offset) {
			t.Fatalf("%q at %d is still there, the last one is at %d, compacted up to %d", r.Key, r.Offset, lastBelow[string(r.Key)], end)
		}
	}
	for key, offset := range lastOf {
		if offset < start || all[offset].Key == nil {
			continue
		}
		g, ok := got[key]
		if ok && g.Offset != offset {
			t.Fatalf("%s: last at %d, want %d", key, g.Offset, offset)
		}
		if !ok && all[offset].Value != nil {
			t.Fatalf("%s is lost, its last value was at %d", key, offset)
		}
	}
}

// checkTimesLeft looks for offsets by the times of records that compaction has left.
func checkTimesLeft(t testing.TB, l *Log, left []rec, r *rand.Rand) {
	t.Helper()
	for range min(20, len(left)) {
		ts := left[r.IntN(len(left))].Timestamp
		want := left[slices.IndexFunc(left, func(r rec) bool { return r.Timestamp >= ts })]
		if offset, at, ok, err := l.OffsetForTimestamp(ts); err != nil || !ok || offset != want.Offset || at != want.Timestamp {
			t.Fatalf("time %d: (%d, %d, %t, %v), want (%d, %d)", ts, offset, at, ok, err, want.Offset, want.Timestamp)
		}
	}
}

func compactNow(t testing.TB, l *Log, r CompactRequest) CompactStats {
	t.Helper()
	stats, err := l.Compact(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return stats
}

// TestCompactFreesAsItGoes: the files that a compaction has replaced, or does not read, go
// with the next manifest and not at its end, which may be hours away.
func TestCompactFreesAsItGoes(t *testing.T) {
	mem := dirs(t)
	l := mustOpen(t, Options{FS: mem, Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000, IndexInterval: 256}, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for range 200 {
		k.append(t, l, 50)
	}
	first := l.State()
	l.SetStart(first.Segments[1].Base) // its file waits for a manifest
	q := CompactRequest{Seq: 1, UpTo: upTo(first), SegmentBytes: 4000, Memory: 1 << 20, Horizon: math.MaxInt64}
	looks := 0
	q.Wait = func(ctx context.Context, _ int) error {
		st := l.State()
		if st.Compacted.Done > 0 && looks == 0 { // one that it has still to read falls below the log start
			l.SetStart(st.Segments[len(st.Segments)/2].Base)
			st = l.State()
		}
		if err := errors.Join(l.SyncTo(st), l.RemoveObsolete(st)); err != nil {
			return err
		}
		names, err := mem.List("p/log")
		if err != nil {
			return err
		}
		done := max(st.Compacted.Done, first.Segments[1].Base)
		for _, name := range names {
			if key, _, ok := parseName(name); ok && key.base < done && !slices.ContainsFunc(st.Segments, func(i SegmentInfo) bool { return i.key() == key }) {
				return fmt.Errorf("%s is left, replaced is all below offset %d", name, done)
			}
		}
		if st.Compacted.Done > 0 {
			looks++
		}
		return context.Cause(ctx)
	}
	compactNow(t, l, q)
	if looks < 10 {
		t.Errorf("looked %d times while it replaced segments", looks)
	}
	checkCompacted(t, l, k.all, q.UpTo)
}

// TestCompactTombstones: a tombstone stays until the horizon that the first
// compaction gives it, whatever others come meanwhile, and goes then. An empty value
// is no tombstone, and an empty key is a key.
func TestCompactTombstones(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t)}, State{})
	put := func(key string, value []byte, ts int64) {
		t.Helper()
		_, next := l.Offsets()
		if err := l.Append(encode(t, 0, []rec{{Timestamp: ts, Key: []byte(key), Value: value}}), next, 1); err != nil {
			t.Fatal(err)
		}
	}
	put("a", []byte("1"), 10)
	put("a", nil, 11)
	put("", []byte{}, 12)
	roll(l)
	offsets := func() (got []int64) {
		d, err := l.Read(0, 1<<20, true, math.MaxInt64)
		if err != nil {
			t.Fatal(err)
		}
		for rest := flat(d); len(rest) > 0; {
			var b record.Batch
			b, rest, _ = record.NextBatch(rest)
			if err := record.Records(b, func(o, ts int64, _, _ []byte) bool {
				if ts != 10+o {
					t.Fatalf("record %d has timestamp %d", o, ts)
				}
				got = append(got, o)
				return true
			}); err != nil {
				t.Fatal(err)
			}
		}
		return got
	}
	for _, step := range []struct {
		now     int64
		horizon int64
		want    []int64
		left    int64 // delete horizon of the segment
	}{
		{1000, 2000, []int64{1, 2}, 2000},
		{1999, 2999, []int64{1, 2}, 2000},
		{2000, 3000, []int64{2}, 0},
	} {
		compactNow(t, l, CompactRequest{Seq: step.now, UpTo: 3, SegmentBytes: 1 << 20, Now: step.now, Horizon: step.horizon})
		if got := offsets(); !slices.Equal(got, step.want) {
			t.Fatalf("at %d: offsets %v, want %v", step.now, got, step.want)
		}
		if got := l.State().Segments[0].DeleteHorizon; got != step.left {
			t.Fatalf("at %d: delete horizon %d, want %d", step.now, got, step.left)
		}
	}
}

func roll(l *Log) {
	if base, ok := l.Active(); ok {
		l.Roll(base)
	}
}

// TestCompactKeepsTheEnd: where nothing is left, a batch without records says
// where the log ends; and the next compaction removes it.
func TestCompactKeepsTheEnd(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t)}, State{})
	for i, codec := range []int{recordtest.None, recordtest.Zstd} {
		b := encode(t, codec, []rec{{Timestamp: 5, Key: []byte("a")}, {Timestamp: 5, Key: []byte("b")}})
		if err := l.Append(b, int64(2*i), 1); err != nil {
			t.Fatal(err)
		}
	}
	roll(l)
	for seq, now := range []int64{10, 20} {
		compactNow(t, l, CompactRequest{Seq: int64(seq + 1), UpTo: 4, SegmentBytes: 1 << 20, Now: now, Horizon: now + 5})
	}
	d, err := l.Read(0, 1<<20, true, math.MaxInt64)
	if err != nil {
		t.Fatal(err)
	}
	b := record.Batch(flat(d))
	if err := b.ValidateStored(); err != nil || b.NumRecords() != 0 || b.LastOffset() != 3 || b.Size() != record.BatchHeaderLen {
		t.Fatalf("left: %d records up to %d in %d bytes, %v", b.NumRecords(), b.LastOffset(), b.Size(), err)
	}
	if _, _, ok, err := l.OffsetForTimestamp(0); ok || err != nil {
		t.Fatalf("a time is found in nothing: %t, %v", ok, err)
	}
	if err := l.Append(encode(t, 0, []rec{{Timestamp: 9, Key: []byte("c"), Value: []byte("v")}}), 4, 1); err != nil {
		t.Fatal(err)
	}
	roll(l)
	compactNow(t, l, CompactRequest{Seq: 3, UpTo: 5, SegmentBytes: 1 << 20, Now: 30, Horizon: 35})
	if st := l.State(); len(st.Segments) != 1 || st.Segments[0].Base != 4 {
		t.Fatalf("state %+v, want one segment from 4 on", st)
	}
}

// TestCompactLarge: what is left of several MiB, and of segments whose offsets are too
// far apart for one, is found at its offset.
func TestCompactLarge(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t)}, State{})
	const far = 1 << 33
	offsets := []int64{0, 1, 2, 3, far} // the last one replaces the first
	for _, offset := range offsets {
		b := encode(t, 0, []rec{{Timestamp: 5, Key: []byte{byte(offset % far)}, Value: make([]byte, 1<<20)}})
		if err := l.Append(b, offset, 1); err != nil {
			t.Fatal(err)
		}
	}
	roll(l)
	compactNow(t, l, CompactRequest{Seq: 1, UpTo: far + 1, SegmentBytes: 1 << 30})
	for _, offset := range offsets[1:] {
		d, err := l.Read(offset, 0, true, math.MaxInt64)
		if err != nil {
			t.Fatal(err)
		}
		if b := record.Batch(flat(d)); b.BaseOffset() != offset {
			t.Errorf("at %d there is a batch of %d", offset, b.BaseOffset())
		}
	}
}

// TestReadersDuringCompaction: a consumer that reads on while segments are
// replaced sees offsets rise, and all that is the last of its key. Tombstones stay:
// who needs longer for a log than they do may find a key and not its end.
func TestReadersDuringCompaction(t *testing.T) {
	opts := Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000, IndexInterval: 256}
	l := mustOpen(t, opts, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for range 300 {
		k.append(t, l, 50)
	}
	stop := make(chan struct{})
	done := make(chan error, 1)
	go func() {
		defer close(done)
		for seq := int64(1); ; seq++ {
			select {
			case <-stop:
				return
			default:
			}
			st := l.State()
			_, err := l.Compact(context.Background(), CompactRequest{Seq: seq, UpTo: upTo(st), SegmentBytes: 4000, Now: seq * 10, Horizon: math.MaxInt64, Memory: 1 << 20})
			if err == nil {
				st = l.State()
				err = errors.Join(l.SyncTo(st), l.RemoveObsolete(st))
			}
			if err != nil {
				done <- err
				return
			}
		}
	}()
	for range 20 {
		checkCompacted(t, l, k.all, 0)
		for range 10 {
			k.append(t, l, 50)
		}
	}
	close(stop)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// TestCompactFindsDamage: nothing is made of a segment that is not what was
// written.
func TestCompactFindsDamage(t *testing.T) {
	mem := dirs(t)
	told := make(chan int64, 1)
	opts := Options{FS: mem, Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000, OnDamage: func(base int64, _ *DamageError) { told <- base }}
	l := mustOpen(t, opts, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for range 100 {
		k.append(t, l, 20)
	}
	st := l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	bad := st.Segments[1]
	f, err := mem.OpenWrite("p/log/" + bad.FileName())
	if err != nil {
		t.Fatal(err)
	}
	l = reopened(t, l, opts, st)
	if _, err := f.WriteAt([]byte{9}, 7); err != nil { // a base offset, which no batch's own checksum covers
		t.Fatal(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = l.Compact(t.Context(), CompactRequest{Seq: 1, UpTo: upTo(st), SegmentBytes: 4000, Memory: 1 << 20})
	wantDamage(t, err)
	if base := <-told; base != bad.Base {
		t.Fatalf("damage of segment %d was told, want %d", base, bad.Base)
	}
	if got := l.State(); !slices.Equal(got.Segments, st.Segments) {
		t.Fatal("segments were replaced")
	}
}

func reopened(t *testing.T, l *Log, opts Options, st State) *Log {
	t.Helper()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return mustOpen(t, opts, st)
}

// compactHalf ends a compaction when it has replaced all below an offset.
func compactHalf(t *testing.T, l *Log, q CompactRequest, below int64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q.Wait = func(ctx context.Context, _ int) error {
		if now := l.State().Compacted; now.Pass == q.Seq && now.Done >= below {
			cancel()
			<-ctx.Done()
		}
		return context.Cause(ctx)
	}
	if _, err := l.Compact(ctx, q); !errors.Is(err, context.Canceled) {
		t.Fatalf("error %v, want that of the context", err)
	}
}

// TestCompactAfterHalf: the next compaction also looks at what one has replaced that was
// cut off and then given up.
func TestCompactAfterHalf(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000}, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for seq := int64(1); seq <= 2; seq++ {
		for range 200 {
			k.append(t, l, 1000) // so many that the first compaction leaves some for the second
		}
		q := CompactRequest{Seq: seq, UpTo: upTo(l.State()), SegmentBytes: 4000, Memory: 1 << 20}
		if seq == 1 {
			compactHalf(t, l, q, 1)
			continue
		}
		compactNow(t, l, q)
		checkCompacted(t, l, k.all, q.UpTo)
	}
}

// TestCompactEnds: a compaction ends with its context and with its log, and goes
// on later where it was, though it has more keys than fit into its memory.
func TestCompactEnds(t *testing.T) {
	opts := Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000}
	l := mustOpen(t, opts, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for range 400 {
		k.append(t, l, 3000)
	}
	q := CompactRequest{Seq: 1, UpTo: upTo(l.State()), SegmentBytes: 4000, Memory: 1}
	compactHalf(t, l, q, 1)
	st := l.State()
	if st.Compacted.Pass != 1 || st.Compacted.Done == 0 || st.Compacted.Seq != 0 {
		t.Fatalf("compacted %+v", st.Compacted)
	}
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	l = reopened(t, l, opts, st)
	q.Wait = func(ctx context.Context, _ int) error {
		go l.Close()
		<-ctx.Done()
		return context.Cause(ctx)
	}
	if _, err := l.Compact(t.Context(), q); !errors.Is(err, ErrClosed) {
		t.Fatalf("error %v, want ErrClosed", err)
	}
	l = mustOpen(t, opts, st)
	q.Wait = nil
	if stats := compactNow(t, l, q); stats.Passes == 1 {
		t.Fatal("all keys fit into the memory")
	}
	if got := l.State().Compacted; got.Seq != 1 || got.UpTo != q.UpTo || got.Pass != 0 {
		t.Fatalf("compacted %+v, want up to %d", got, q.UpTo)
	}
	checkCompacted(t, l, k.all, q.UpTo)
}
