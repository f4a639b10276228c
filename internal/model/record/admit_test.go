package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

var anyRecord = Rules{MinTime: math.MinInt64, MaxTime: math.MaxInt64}

// rawRecord encodes a record from what follows its timestamp.
func rawRecord(rest ...byte) []byte {
	return append(binary.AppendVarint(nil, int64(2+len(rest))), append([]byte{0, 0}, rest...)...)
}

func TestAdmitRefusesMalformedRecords(t *testing.T) {
	plain := func(delta byte) []byte { return rawRecord(2*delta, 1, 2, 'v', 0) }
	for name, c := range map[string]struct {
		count int
		body  []byte
	}{
		"a record too few":           {3, slices.Concat(plain(0), plain(1))},
		"a record too many":          {1, slices.Concat(plain(0), plain(1))},
		"an offset twice":            {2, slices.Concat(plain(0), plain(0))},
		"offsets from 1":             {2, slices.Concat(plain(1), plain(2))},
		"offsets in another order":   {2, slices.Concat(plain(1), plain(0))},
		"a byte behind the last":     {1, append(plain(0), 0)},
		"cut short":                  {1, plain(0)[:7]},
		"a byte behind the headers":  {1, rawRecord(0, 1, 2, 'v', 0, 0)},
		"no count of headers":        {1, rawRecord(0, 1, 4, 'v', 'v')},
		"a negative count":           {1, rawRecord(0, 1, 2, 'v', 1)},
		"a header without a name":    {1, rawRecord(0, 1, 2, 'v', 2, 1, 1)},
		"a header too few":           {1, rawRecord(0, 1, 2, 'v', 4, 2, 'h', 1)},
		"a key of length -2":         {1, rawRecord(0, 3, 2, 'v', 0)},
		"a value beyond the record":  {1, rawRecord(0, 1, 20, 'v', 0)},
		"a varint of over five byte": {1, rawRecord(0x80, 0x80, 0x80, 0x80, 0x80, 0, 1, 2, 'v', 0)},
	} {
		for codec := range recordtest.NumCodecs {
			b := frame(codec, recordtest.Compress(t, codec, c.body), c.count, 0, 0)
			if _, err := b.Admit(anyRecord); !errors.Is(err, ErrInconsistent) {
				t.Errorf("%s, codec %d: %v", name, codec, err)
			}
		}
	}
}

// Each of these is unreadable to some Kafka client, and several are readable to our decoders.
func TestAdmitRefusesBadCompression(t *testing.T) {
	body := rawRecord(slices.Concat([]byte{0, 1, 0xa0, 0x1f}, bytes.Repeat([]byte("ab"), 1000), []byte{0})...)
	type packing struct {
		name  string
		codec int
		data  []byte
	}
	var all []packing
	for _, codec := range []int{codecGzip, codecSnappy, codecLZ4, codecZstd, recordtest.XerialSnappy} {
		p := recordtest.Compress(t, codec, body)
		if _, err := frame(codec, p, 1, 0, 0).Admit(anyRecord); err != nil {
			t.Fatalf("codec %d: %v", codec, err)
		}
		all = append(all, packing{"a byte more", codec, append(slices.Clone(p), 0)}, packing{"not compressed", codec, body})
		for n := range p {
			all = append(all, packing{fmt.Sprint("cut to ", n), codec, p[:n]})
		}
	}
	halves := func(codec int) []byte {
		return slices.Concat(recordtest.Compress(t, codec, body[:9]), recordtest.Compress(t, codec, body[9:]))
	}
	unversioned := recordtest.Compress(t, recordtest.XerialSnappy, body)
	clear(unversioned[len(xerialMagic):xerialHeaderLen])
	all = append(all, packing{"two members", codecGzip, halves(codecGzip)}, packing{"two frames", codecLZ4, halves(codecLZ4)},
		packing{"version 0", codecSnappy, unversioned})
	repeated := slices.Clone(body)
	for i := 100; i < 2000; i += 50 {
		repeated[i] = byte(i)
	}
	//lint:ignore SA1019 the test needs a block in that format
	all = append(all, packing{"S2", codecSnappy, s2.Encode(nil, repeated)})
	for _, p := range all {
		if _, err := frame(p.codec, p.data, 1, 0, 0).Admit(anyRecord); !errors.Is(err, ErrInconsistent) {
			t.Errorf("codec %d, %s: %v", p.codec, p.name, err)
		}
	}
	if err := Records(frame(codecGzip, halves(codecGzip), 1, 0, 0), func(_, _ int64, _, _ []byte) bool { return true }); err != nil {
		t.Errorf("a stored batch of two gzip members: %v", err)
	}
}

func TestAdmitComputesMaxTimestamp(t *testing.T) {
	for codec := range recordtest.NumCodecs {
		for _, claimed := range []int64{-1, 5, 90, 1 << 50} {
			b := encode(t, codec, []rec{{Timestamp: 50}, {Timestamp: 90}, {Timestamp: -70}})
			b.SetMaxTimestamp(claimed, false)
			if _, err := b.Admit(anyRecord); err != nil || b.MaxTimestamp() != 90 || b.Validate() != nil {
				t.Errorf("codec %d, header %d: %d, %v", codec, claimed, b.MaxTimestamp(), err)
			}
		}
	}
}

func TestAdmitAppliesRules(t *testing.T) {
	k := []byte("k")
	records := []rec{{Timestamp: 10, Key: k}, {Timestamp: 10}, {Timestamp: 21, Key: k}, {Timestamp: -1, Key: k}, {Timestamp: 20, Key: k, Value: make([]byte, 100)}}
	for codec, want := range map[int]string{codecNone: "1:1 2:2 ", codecLZ4: "1:1 2:2 4:3 "} {
		violations, err := encode(t, codec, records).Admit(Rules{NeedKey: true, MinTime: 10, MaxTime: 20, MaxRecordBytes: 100})
		got := ""
		for _, v := range violations {
			got += fmt.Sprint(v.Index, ":", v.Rule, " ")
		}
		if err != nil || got != want {
			t.Errorf("codec %d: %s, %v", codec, got, err)
		}
	}
}

func TestAdmitLimitsUnpackedSize(t *testing.T) {
	large := encode(t, codecZstd, []rec{{Value: make([]byte, 3<<20)}})
	if _, err := large.Admit(anyRecord); err != nil {
		t.Errorf("a batch beyond the first size class: %v", err)
	}
	bomb := bytes.Repeat(recordtest.Compress(t, codecZstd, make([]byte, 1<<20)), MaxUnpackedBytes>>20+1)
	if _, err := frame(codecZstd, bomb, 1, 0, 0).Admit(anyRecord); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "64 MiB") {
		t.Errorf("%v", err)
	}
	for i := range sizeClasses {
		if n := len(sizeClasses[i].slots); n > 0 {
			t.Errorf("%d buffers of %d bytes are still taken", n, sizeClasses[i].size)
		}
	}
}

func thousandRecords(tb testing.TB, codec int) Batch {
	records := make([]rec, 1000)
	for i := range records {
		records[i] = rec{Timestamp: int64(i), Value: fmt.Appendf(nil, "%0100d", i*i)}
	}
	return encode(tb, codec, records)
}

func TestAdmitAllocatesNothingPerRecord(t *testing.T) {
	for codec := range recordtest.NumCodecs {
		b := thousandRecords(t, codec)
		n := testing.AllocsPerRun(10, func() {
			if _, err := b.Admit(anyRecord); err != nil {
				t.Fatal(err)
			}
		})
		if n > 100 || codec == codecNone && n > 0 { // under the race detector pools drop decoders
			t.Errorf("codec %d: %v allocations for 1000 records", codec, n)
		}
	}
}

// FuzzAdmit: the readers agree with the header of whatever is admitted.
func FuzzAdmit(f *testing.F) {
	seedBatches(f)
	f.Fuzz(func(t *testing.T, p []byte) {
		if len(p) < BatchHeaderLen {
			return
		}
		b := Batch(bytes.Clone(p))
		b.SetBaseOffset(0)
		b.updateLength()
		b.updateCRC()
		if _, err := b.Admit(anyRecord); err != nil || b.LogAppendTime() {
			return
		}
		next, maxTime := int64(0), int64(-1)
		err := Records(b, func(offset, ts int64, _, _ []byte) bool {
			if offset != next {
				t.Fatalf("offset %d, want %d", offset, next)
			}
			next, maxTime = next+1, max(maxTime, ts)
			return true
		})
		if err != nil || next != b.LastOffset()+1 || maxTime != b.MaxTimestamp() || b.ValidateStored() != nil || b.CheckRecords() != nil {
			t.Fatalf("%d records up to time %d, %v; the header has %d and %d", next, maxTime, err, b.LastOffset()+1, b.MaxTimestamp())
		}
	})
}
