package torture

import (
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Drive gives a node in this process a disk whose speed can be set. The zero value is healthy.
type Drive struct {
	Slow    vfs.Slow
	Freezer vfs.Freezer
	cap     vfs.Cap
}

// Wrap returns a file system on the drive.
func (d *Drive) Wrap(base vfs.FS) vfs.FS {
	return d.cap.Wrap(vfs.NewFail(base, func(op vfs.Op, name string) error {
		return errors.Join(d.Slow.Hook(op, name), d.Freezer.Hook(op, name))
	}))
}

// Set changes the drive's condition.
func (d *Drive) Set(s DiskSpeed) {
	d.Slow.Set(s.Fsync)
	d.cap.Set(s.Rate)
	if s.Hangs {
		d.Freezer.Freeze()
	} else {
		d.Freezer.Thaw()
	}
}

func (l *local) hardware() Hardware { return l }

// SetLink implements Hardware.
func (l *local) SetLink(a, b Machine, link Link) {
	x, y := a.(*member).id, b.(*member).id
	l.net.set(rule{held: link.Cut, delay: link.Delay, mtu: link.MTU}, false, [2]int32{x, y}, [2]int32{y, x})
}

// SetDisk implements Hardware. The disk of another process is out of reach.
func (l *local) SetDisk(m Machine, d DiskSpeed) error {
	if l.cfg.Program != "" {
		return ErrNotNow
	}
	m.(*member).drive.Set(d)
	return nil
}

// Starve implements Hardware, for a node in a process of its own.
func (l *local) Starve(m Machine, period time.Duration) (func() error, error) {
	p, ok := m.(*member).runs.(killable)
	if !ok {
		return nil, ErrNotNow
	}
	return Duty(period, p.pause, p.goOn), nil
}

// Duty calls stop, and resume for the last tenth of each period. The function that it returns
// ends that, resumed.
func Duty(period time.Duration, stop, resume func() error) (end func() error) {
	over, done := make(chan struct{}), make(chan error, 1)
	pass := func(d time.Duration) bool {
		select {
		case <-over:
			return false
		case <-time.After(d):
			return true
		}
	}
	go func() {
		var err error
		for more := true; more && err == nil; more = more && pass(period/10) {
			err = stop()
			more = pass(period - period/10)
			err = errors.Join(err, resume())
		}
		done <- err
	}()
	return func() error {
		close(over)
		return <-done
	}
}
