package remote

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
)

// withSegments returns a State after n uploads, each of a million offsets.
func withSegments(t testing.TB, n int) (s State) {
	var after Name
	for i := range n {
		if i%RunLength == 0 {
			after = Name{}
		}
		seg := Segment{Name{s.End(), math.MaxUint64}, Extent{s.End() + 1e6, 256 << 20, 18e11}, 50_000, math.MaxUint32}
		s = applied(t, s, Change{Begin: &Begin{Name: seg.Name, Store: "a"}}, Change{Uploaded: &Uploaded{Segment: seg, After: after}})
		after = seg.Name
	}
	return s
}

func applied(t testing.TB, s State, changes ...Change) State {
	for _, c := range changes {
		var err error
		if s, err = s.Apply(c, 1); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
	}
	return s
}

// TestStateIsSmall keeps tiering far from the 4 MiB at which a shard of 1,024 partitions splits.
func TestStateIsSmall(t *testing.T) {
	for segments, limit := range map[int]int{RunLength: 600, 100_000: 50 << 10} {
		if b, _ := json.Marshal(withSegments(t, segments)); len(b) > limit {
			t.Errorf("%d segments take %d bytes, want at most %d", segments, len(b), limit)
		}
	}
}

func TestOutdatedChanges(t *testing.T) {
	old, pending := Name{2e6, 1}, Name{2e6, 2}
	s := applied(t, withSegments(t, 2), Change{Begin: &Begin{Name: old, Store: "a"}}, Change{Begin: &Begin{Name: pending, Store: "a"}})
	extent, run := Extent{Next: 3e6, Bytes: 1}, s.Runs[0]
	for name, c := range map[string]Change{
		"nothing":                {},
		"another store":          {Begin: &Begin{Name: Name{2e6, 3}, Store: "b"}},
		"an overlap":             {Begin: &Begin{Name: Name{1e6, 3}, Store: "a"}},
		"a hole":                 {Begin: &Begin{Name: Name{3e6, 3}, Store: "a"}},
		"an abandoned id":        {Begin: &Begin{Name: old, Store: "a"}},
		"the pending id":         {Begin: &Begin{Name: pending, Store: "a"}},
		"an abandoned upload":    {Uploaded: &Uploaded{Segment: Segment{Name: old, Extent: extent}}},
		"a stale list":           {Uploaded: &Uploaded{Segment{Name: pending, Extent: extent}, run.Previous.Name, false}},
		"abandoning another":     {Abandon: &old},
		"evicting too much":      {Evict: &Evict{Offset: 2e6 + 1}},
		"a run that has grown":   {Deleted: &Deleted{Run: run.Previous.Name}},
		"a repeat of a deletion": {Deleted: &Deleted{Run: run.Newest.Name, Left: run.Bytes}},
	} {
		if after, err := s.Apply(c, 1); !errors.Is(err, ErrOutdated) || !reflect.DeepEqual(after, s) {
			t.Errorf("%s: %+v, %v", name, after, err)
		}
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`[{"begin":{"base":2000000,"id":"1","store":"a"}},{"uploaded":{"base":2000000,"id":"1","next":2000005,"bytes":9}},{"evict":{"offset":7}},
		{"discard":true},{"deleted":{"run":{"base":1000000,"id":"18446744073709551615"},"left":0}}]`)
	f.Fuzz(func(t *testing.T, text string) {
		var changes []Change
		_ = json.Unmarshal([]byte(text), &changes)
		s := withSegments(t, 2)
		for _, c := range changes {
			before, _ := json.Marshal(s)
			next, _ := s.Apply(c, 1)
			after, _ := json.Marshal(s)
			if err := next.Validate(math.MaxInt64); err != nil || !bytes.Equal(before, after) || next.Start < s.Start || next.Local < s.Local {
				t.Fatalf("%s became %+v, and its copy %s: %v", before, next, after, err)
			}
			s = next
		}
	})
}

var sampleIndex = Index{[]Chunk{{Extent{9, 100, 3}, 4}}, []record.Aborted{{ProducerID: 5, First: 6, Marker: 7}}, []Segment{{Name{1, 2}, Extent{3, 4, 5}, 6, 7}}}

func segmentOf(index []byte) Segment {
	return Segment{Extent: Extent{9, 100, 3}, IndexBytes: uint32(len(index)), IndexCRC: Checksum(index)}
}

func TestIndexFormat(t *testing.T) {
	stored, _ := hex.DecodeString("5253525800000001000000010000000100000001" +
		"00000000000000090000000000000064000000000000000300000004" + "000000000000000500000000000000060000000000000007" +
		"000000000000000100000000000000020000000000000003000000000000000400000000000000050000000600000007")
	if x, err := DecodeIndex(segmentOf(stored), stored); err != nil || !reflect.DeepEqual(x, sampleIndex) || !bytes.Equal(x.Encode(), stored) {
		t.Errorf("%+v, %v", x, err)
	}
}

func FuzzDecodeIndex(f *testing.F) {
	f.Add(sampleIndex.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, err := DecodeIndex(segmentOf(b), b); err == nil && !bytes.Equal(x.Encode(), b) {
			t.Errorf("%+v encodes differently", x)
		}
	})
}

func batchAt(offset int64, size int) []byte {
	var b record.Builder
	b.Add(100-offset, nil, make([]byte, size))
	batch := b.Batch()
	batch.SetBaseOffset(offset)
	return batch
}

func scan(file []byte, from int64) (Content, error) {
	return Scan(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), Checksum(file), from)
}

func TestScanFromTheMiddle(t *testing.T) {
	small, large := slices.Concat(batchAt(3, 10), batchAt(4, 10)), batchAt(9, ChunkBytes)
	c, err := scan(slices.Concat(batchAt(1, 10), small, large), 2)
	want := []Chunk{{Extent{5, int64(len(small)), 97}, Checksum(small)}, {Extent{10, int64(len(large)), 91}, Checksum(large)}}
	if err != nil || !slices.Equal(c.Chunks, want) {
		t.Errorf("%+v, %v; want %+v", c.Chunks, err, want)
	}
}

func FuzzScan(f *testing.F) {
	f.Add(slices.Concat(batchAt(1, 10), batchAt(2, 10)), int64(2))
	f.Fuzz(func(t *testing.T, file []byte, from int64) {
		if c, err := scan(file, from); err == nil {
			if data, _ := io.ReadAll(c.Data); md5.Sum(data) != c.MD5 || !bytes.HasSuffix(file, data) {
				t.Error("the content is not the end of the file")
			}
		} else if !errors.Is(err, ErrCorrupt) {
			t.Error(err)
		}
	})
}

func TestCorruptIndexIsRefused(t *testing.T) {
	refused := func(s Segment, b []byte, corrupt bool) {
		t.Helper()
		if _, err := DecodeIndex(s, b); err == nil || errors.Is(err, ErrCorrupt) != corrupt {
			t.Errorf("%x: %v", b, err)
		}
	}
	good := sampleIndex.Encode()
	for i := range good {
		flipped := slices.Clone(good)
		flipped[i] ^= 1
		if refused(segmentOf(good), flipped, true); i < headerLen {
			refused(segmentOf(flipped), flipped, i >= len(indexFormat))
		}
	}
	for _, extents := range [][]Extent{{{8, 100, 0}}, {{9, 99, 0}}, {{9, 50, 0}, {9, 50, 0}}, {{5, 0, 0}, {9, 100, 0}}, {{1, math.MaxInt64, 0}, {2, math.MaxInt64, 0}, {9, 102, 0}}} {
		var x Index
		for _, e := range extents {
			x.Chunks = append(x.Chunks, Chunk{Extent: e})
		}
		refused(segmentOf(x.Encode()), x.Encode(), true)
	}
}

func TestScanRefusesAnyCorruption(t *testing.T) {
	good := slices.Concat(batchAt(1, 10), batchAt(2, 10))
	for i := 1; i < len(good); i++ {
		flipped := slices.Clone(good)
		flipped[i] ^= 0x40
		for _, file := range [][]byte{flipped, good[:i]} {
			if _, err := Scan(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), Checksum(good), 0); !errors.Is(err, ErrCorrupt) {
				t.Errorf("byte %d: %v", i, err)
			}
		}
	}
	if c, err := scan(slices.Concat(good, record.Empty(5)), 3); err != nil || c.Data.Size() != record.BatchHeaderLen {
		t.Errorf("a batch without records: %+v, %v", c, err)
	}
}
