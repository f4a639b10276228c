package clients

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// relay passes connections on to a target, unless a filter refuses them by their first bytes.
type relay struct {
	addr string

	mu      sync.Mutex
	refuses func(first []byte) bool // nil: none
	open    map[net.Conn][]byte     // with their first bytes
}

func startRelay(t testing.TB, target string) *relay {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	r := &relay{addr: ln.Addr().String(), open: make(map[net.Conn][]byte)}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			running.Go(func() { r.pass(conn, target) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		r.refuse(everything)
		running.Wait()
	})
	return r
}

func everything([]byte) bool { return true }

// refuse sets the filter, and cuts the connections that it refuses.
func (r *relay) refuse(filter func(first []byte) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refuses = filter
	for conn, first := range r.open {
		if filter != nil && filter(first) {
			conn.Close()
			delete(r.open, conn)
		}
	}
}

func (r *relay) admit(conn net.Conn, first []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refuses != nil && r.refuses(first) {
		return false
	}
	r.open[conn] = first
	return true
}

func (r *relay) pass(in net.Conn, target string) {
	defer in.Close()
	first := make([]byte, 4096)
	n, err := in.Read(first)
	if err != nil || !r.admit(in, first[:n]) {
		return
	}
	out, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	// An error ends the connection, which is all that a relay can do about it.
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(in, out)
		in.Close()
	})
	_, _ = out.Write(first[:n])
	_, _ = io.Copy(out, in)
	out.Close()
	back.Wait()
}

// volume is a directory with a file system of its own.
type volume string

// mountVolume mounts a new ext4 file system at dir until the test ends. It needs root.
func mountVolume(t *testing.T, dir string) volume {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	check(t, os.MkdirAll(dir, 0o755))
	mustRun(t, nil, nil, "mkfs.ext4", "-q", "-m", "0", "-J", "size=4", image, "4G")
	mustRun(t, nil, nil, "mount", "-o", "loop,noinit_itable", image, dir)
	t.Cleanup(func() { check(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	check(t, os.Remove(filepath.Join(dir, "lost+found")))
	return volume(dir)
}

// freeze makes writes hang until the test ends. A helper thaws the volume, also if this process dies: a frozen one
// holds its writers for ever.
func (v volume) freeze(t *testing.T) {
	t.Helper()
	guard := exec.Command("sh", "-c", `read x; fsfreeze -u "$0"`, string(v))
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	alive, err := guard.StdinPipe()
	check(t, err)
	check(t, guard.Start())
	t.Cleanup(func() { check(t, alive.Close(), guard.Wait()) })
	mustRun(t, nil, nil, "fsfreeze", "-f", string(v))
}
