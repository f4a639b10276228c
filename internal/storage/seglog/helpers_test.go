package seglog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Positions of the batch header fields that tests corrupt.
const (
	posLength   = 8
	posEpoch    = 12
	posMagic    = 16
	posBaseTime = 27
)

type rec = recordtest.Record

func encode(t testing.TB, codec int, recs []rec) record.Batch {
	return recordtest.Encode(t, codec, recs)
}

// randomBatch returns a batch of up to n records with timestamps around now, and the records.
func randomBatch(t testing.TB, r *rand.Rand, codec, n, valueLen int, now int64) (record.Batch, []rec) {
	recs := recordtest.Random(r, n, valueLen, now)
	return encode(t, codec, recs), recs
}

func testWriter(t testing.TB, opts WriterOptions) *Writer {
	w := NewWriter(opts)
	t.Cleanup(func() {
		w.Close()
		if n := w.tails.memory.used; !t.Failed() && n > 0 {
			t.Errorf("%d chunks of tails were never released", n)
		}
		if m := w.tails; !t.Failed() {
			expect.That(w.writing.Load(), m.used, m.due, m.waiters.Load(), m.filling.Len(), m.clean.Len(), len(m.memory.all)).Is(t, 0, 0, 0, 0, 0, 0, 0)
		}
	})
	return w
}

// tinyWriter has chunks of two pages, so that everything happens often.
func tinyWriter(t testing.TB) *Writer {
	return testWriter(t, WriterOptions{TailBytes: 64 << 10, ChunkBytes: 8 << 10, OpenFiles: 3, IndexCacheBytes: 1 << 10, IdleAfter: 10 * time.Millisecond})
}

func mustOpen(t testing.TB, opts Options, st State) *Log {
	t.Helper()
	l, err := Open(opts, st)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func flat(d Data) []byte {
	defer d.Release()
	return bytes.Join(d.Bytes(), nil)
}

func readFileOf(t testing.TB, fsys vfs.FS, name string) []byte {
	t.Helper()
	f, err := fsys.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	p := make([]byte, size)
	if n, err := f.ReadAt(p, 0); n < len(p) {
		t.Fatal(err)
	}
	return p
}

func wantDamage(t testing.TB, err error) *DamageError {
	t.Helper()
	var d *DamageError
	if !errors.As(err, &d) {
		t.Fatalf("error %v, want a DamageError", err)
	}
	return d
}

func logName(base int64) string   { return segmentKey{base: base}.fileName(logSuffix) }
func indexName(base int64) string { return segmentKey{base: base}.fileName(indexSuffix) }

var eventually = testwait.Within(10 * time.Second).True
