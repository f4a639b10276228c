package vfs

import (
	"errors"
	"io/fs"
	"testing"
)

// TestImage: an image holds what was synced and nothing else, under all its names, and
// neither disk sees what is written to the other.
func TestImage(t *testing.T) {
	m := NewMem()
	write := func(m *Mem, name, text string, sync bool) {
		t.Helper()
		f, err := m.OpenWrite(name)
		if errors.Is(err, fs.ErrNotExist) {
			f, err = m.Create(name)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte(text), 0); err != nil {
			t.Fatal(err)
		}
		if sync {
			if err := errors.Join(f.Sync(), m.SyncDir("/")); err != nil {
				t.Fatal(err)
			}
		}
	}
	read := func(m *Mem, name string) string {
		t.Helper()
		f, err := m.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		b := make([]byte, size)
		if _, err := f.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	write(m, "a", "old", true)
	write(m, "a", "new", false)
	write(m, "b", "lost", false)
	if err := m.Rename("a", "c"); err != nil {
		t.Fatal(err)
	}
	image := m.Image(nil)
	if got := read(image, "a"); got != "old" {
		t.Errorf("the image has %q", got)
	}
	for _, name := range []string{"b", "c"} {
		if _, err := image.Open(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is in the image: %v", name, err)
		}
	}
	write(image, "a", "img", true)
	if got := read(m, "c"); got != "new" {
		t.Errorf("the disk has %q after a write to its image", got)
	}
}
