package replication

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

type dataDisk struct {
	stalled bool
	calls   []any
}

func (d *dataDisk) Stalled() bool    { return d.stalled }
func (d *dataDisk) SetTight(on bool) { d.calls = append(d.calls, on) }
func (d *dataDisk) ReleaseReserve()  { d.calls = append(d.calls, "release") }

func TestHealthFollowsTheDisk(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		var delay atomic.Int64
		h.stop(1)
		h.fs = func(int32) FS {
			return vfs.NewFail(vfs.NewMem(), func(op vfs.Op, _ string) error {
				if d := delay.Load(); d < 0 {
					return syscall.EIO
				} else if op == vfs.OpSync {
					time.Sleep(time.Duration(d))
				}
				return nil
			})
		}
		h.start(1)
		pass(time.Second)
		data := new(dataDisk)
		host := &Host{wal: h.up[1].wal, pressure: make(chan struct{}, 1)}
		host.SetTight(true)
		host.ReleaseReserve()
		pass(0)
		equal(t, tuple(host.wal.Stats().SizeBytes, len(host.pressure)), tuple(512<<10, 1))
		host.cfg.DataDisk = data
		host.SetTight(true)
		host.SetTight(false)
		host.ReleaseReserve()
		equal(t, data.calls, "[false release]")
		pass(time.Second)
		write := func() error { return host.wal.Group(1).SetUint64([]byte("k"), uint64(time.Now().Unix())) }
		want := func(after time.Duration, want string) {
			t.Helper()
			pass(after)
			equal(t, tuple(host.Healthy(), host.HealthyFor().Round(time.Second), host.diskDelay().Round(time.Second)), want)
		}
		want(0, "[true 2s 0s]")
		delay.Store(int64(4 * time.Second))
		go write()
		want(time.Second, "[true 1s 1s]")
		want(2*time.Second, "[false 0s 2s]")
		want(2*time.Second, "[true 2s 2s]")
		must(t, write())
		go write()
		want(3*time.Second, "[true 5s 4s]") // it is known to be slow
		want(2*recently, "[true 2s 0s]")
		data.stalled = true
		want(0, "[false 0s 0s]")
		data.stalled = false
		delay.Store(-1)
		fails(t, write(), h.up[1].Close())
		want(0, "[false 0s 0s]")
	})
}
