package vfs

import (
	"bytes"
	"encoding/json"
	"errors"
	"syscall"
	"testing"
)

func TestSealed(t *testing.T) {
	for _, object := range []string{`{"a":1}`, "{\n  \"node\": 1,\n  \"incarnation\": \"49fa29ab\"\n}\n", `{"blocks":[{"next":1,"end":2}]}`} {
		fsys := NewMem()
		if err := WriteSealed(fsys, "f", []byte(object)); err != nil {
			t.Fatal(err)
		}
		sealed, err := ReadSealed(fsys, "f", 1<<10)
		if err != nil || !json.Valid(sealed) {
			t.Fatalf("%s became %q, %v", object, sealed, err)
		}
		f, err := fsys.OpenWrite("f")
		if err != nil {
			t.Fatal(err)
		}
		for bit := range 8 * len(sealed) {
			at, was := int64(bit/8), sealed[bit/8]
			if _, err := f.WriteAt([]byte{was ^ 1<<(bit%8)}, at); err != nil {
				t.Fatal(err)
			}
			var damage *DamageError
			if got, err := ReadSealed(fsys, "f", 1<<10); !errors.As(err, &damage) {
				t.Errorf("bit %d flipped: %q, %v", bit, got, err)
			}
			if _, err := f.WriteAt([]byte{was}, at); err != nil {
				t.Fatal(err)
			}
		}
		if !Whole([]byte(object)) {
			t.Errorf("%s, without a checksum, is taken for damaged", object)
		}
	}
}

// TestSealedUnreadable: what the disk can't read is damaged; any other error is none of
// the file's.
func TestSealedUnreadable(t *testing.T) {
	for _, why := range []error{syscall.EIO, syscall.EMFILE} {
		mem := NewMem()
		if err := WriteSealed(mem, "f", []byte(`{"a":1}`)); err != nil {
			t.Fatal(err)
		}
		_, err := ReadSealed(NewFail(mem, func(Op, string) error { return why }), "f", 1<<10)
		if damage := (*DamageError)(nil); errors.As(err, &damage) {
			t.Errorf("can't be opened: %v", err)
		}
		_, err = ReadSealed(NewFail(mem, func(op Op, _ string) error {
			if op == OpRead {
				return why
			}
			return nil
		}), "f", 1<<10)
		if damage := (*DamageError)(nil); err == nil || errors.As(err, &damage) != (why == syscall.EIO) {
			t.Errorf("%v: %T %v", why, err, err)
		}
	}
}

// FuzzWhole: any bytes can be asked for, and one bit of a sealed object is missed never.
func FuzzWhole(f *testing.F) {
	f.Add([]byte(`{"a":1}`), uint16(3))
	f.Add([]byte(`{"a":1,"crc32c":"00000000"}`), uint16(90))
	f.Add([]byte(`{`), uint16(0))
	f.Fuzz(func(t *testing.T, object []byte, bit uint16) {
		Whole(object)
		if len(object) > 1<<12 || !json.Valid(object) || object[0] != '{' || len(bytes.Trim(object, "{} \t\r\n")) == 0 {
			return
		}
		sealed := Seal(object)
		if !Whole(sealed) || !json.Valid(sealed) {
			t.Fatalf("%q became %q", object, sealed)
		}
		at := int(bit) % (8 * len(sealed))
		sealed[at/8] ^= 1 << (at % 8)
		if Whole(sealed) {
			t.Fatalf("bit %d of %q flipped unseen", at, sealed)
		}
	})
}
