package audit

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

func TestUnwritableFileIsNotRotated(t *testing.T) {
	if os.Geteuid() == 0 { // root may write to any file, so this thread uses files as another user
		runtime.LockOSThread() // the thread ends with the test
		must(t, syscall.Setfsuid(65534))
	}
	dir, err := os.MkdirTemp("/tmp", "audit") // that user may not reach TMPDIR
	must(t, err)
	defer os.RemoveAll(dir)
	name := filepath.Join(dir, "audit.log")
	must(t, os.WriteFile(name, nil, 0o400))
	if f, err := os.OpenFile(name, os.O_WRONLY, 0); err == nil {
		f.Close()
		t.Skip("file permissions do not apply to this process")
	}
	out := File(name, 32<<20).(*file)
	defer out.Close()
	for range 3 {
		checked := out.maintain()
		if _, err := out.Write([]byte("{}\n")); checked == nil || err == nil || len(out.rotated()) > 0 {
			t.Fatalf("check: %v; write: %v; rotated files: %v", checked, err, out.rotated())
		}
	}
	must(t, os.Chmod(name, 0o600))
	must(t, out.maintain())
}
