package vfs

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

// A small JSON file has a checksum as its last field, {…,"crc32c":"7a819b97"},
// over all bytes before that field. A number in which a bit has flipped makes sense
// as well as the right one.

const (
	sealField = `,"crc32c":"`
	sealEnd   = "\"}\n"
	sealSize  = len(sealField) + 8 + len(sealEnd)
)

// DamageError says that a file is not as it was written.
type DamageError struct {
	File   string
	Reason string
}

func (e *DamageError) Error() string { return fmt.Sprintf("%s is corrupt: %s", e.File, e.Reason) }

// WriteSealed is WriteFileAtomic for a JSON object that is not empty, with its
// checksum.
func WriteSealed(fsys FS, name string, object []byte) error {
	return WriteFileAtomic(fsys, name, Seal(object))
}

// Seal adds the checksum to a JSON object that is not empty.
func Seal(object []byte) []byte {
	body := bytes.TrimSpace(bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}")))
	return append(bytes.Clone(body), seal(body)...)
}

func seal(body []byte) string {
	return fmt.Sprintf("%s%08x%s", sealField, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)), sealEnd)
}

// ReadSealed is ReadFile for what WriteSealed wrote. A *DamageError says that the
// checksum is wrong, or that the disk can't read the file. A file of an earlier
// version has no checksum.
func ReadSealed(fsys FS, name string, most int64) ([]byte, error) {
	buf, err := ReadFile(fsys, name, most)
	if Unreadable(err) {
		return nil, &DamageError{name, err.Error()}
	}
	if err == nil && !Whole(buf) {
		return nil, &DamageError{name, "its checksum is wrong"}
	}
	return buf, err
}

// Whole says whether the checksum of a JSON object is right, or it was written
// without one.
func Whole(buf []byte) bool {
	if len(buf) < sealSize {
		return true
	}
	at := len(buf) - sealSize
	want, same := seal(buf[:at]), 0
	if string(buf[at:]) == want {
		return true
	}
	// A field that is nearly the checksum's is the checksum's, and damaged itself.
	for i := range sealField {
		if buf[at+i] == sealField[i] {
			same++
		}
	}
	return same < len(sealField)-3
}
