package record

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

func TestReframe(t *testing.T) {
	body := rawRecord(0, 1, 6, 'a', 'b', 'c', 0)
	pack := func(codec int, parts ...[]byte) (out []byte) {
		for _, part := range parts {
			out = append(out, recordtest.Compress(t, codec, part)...)
		}
		return out
	}
	members := pack(codecGzip, body[:4], nil, body[4:])
	for name, c := range map[string]struct {
		codec int
		data  []byte
		want  error
	}{
		"gzip members":            {codecGzip, members, nil},
		"padded gzip":             {codecGzip, slices.Concat(members, make([]byte, 30)), nil},
		"padded lz4":              {codecLZ4, append(pack(codecLZ4, body), 0), nil},
		"snappy streams":          {codecSnappy, pack(recordtest.XerialSnappy, body[:4], body[4:]), nil},
		"a truncated last member": {codecGzip, members[:len(members)-1], ErrInconsistent},
		"a record too many":       {codecGzip, pack(codecGzip, body, body), ErrInconsistent},
		"lz4 frames":              {codecLZ4, pack(codecLZ4, body[:4], body[4:]), ErrInconsistent},
	} {
		b := frame(c.codec, c.data, 1, 0, 0)
		if _, err := b.Admit(anyRecord); !errors.Is(err, ErrCompression) {
			t.Fatalf("%s: before Reframe: %v", name, err)
		}
		b, err := b.Reframe()
		if err == nil {
			_, err = b.Admit(anyRecord)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if err != nil {
			continue
		}
		if got, err := Unpack(c.codec, b[BatchHeaderLen:], 100); err != nil || !bytes.Equal(got, body) {
			t.Errorf("%s: the records are %q, %v; want %q", name, got, err, body)
		}
	}
}

func FuzzReframe(f *testing.F) {
	for _, codec := range []int{codecGzip, recordtest.XerialSnappy, codecLZ4} {
		f.Add(bytes.Repeat(recordtest.Compress(f, codec, rawRecord(0, 1, 1, 0)), 2))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, codec := range []int{codecGzip, codecSnappy, codecLZ4} {
			b, err := frame(codec, data, 2, 0, 0).Reframe()
			if err != nil {
				continue
			}
			if _, err := b.Admit(anyRecord); errors.Is(err, ErrCompression) || b.Validate() != nil {
				t.Fatalf("codec %d: %v", codec, err)
			}
		}
	})
}
