package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// powerCut takes the disk from all of a system's processes in the middle of a pipelined load,
// and starts them again on what is left of it. Whether all that was acknowledged is there, the
// end of each round shows. The figures are of the time before the cut.
func powerCut(ctx context.Context, e *env) (figures, error) {
	l, err := startLoad(ctx, e, loading{window: e.cfg.window, clients: e.cfg.clients})
	if err != nil {
		return nil, err
	}
	defer l.close()
	f, err := e.steady(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := e.disk.powerOff(); err != nil {
		return nil, err
	}
	e.ps.stop()
	if err := errors.Join(e.disk.unmount(), e.disk.mount(ctx)); err != nil {
		return nil, err
	}
	began := time.Now()
	for _, p := range e.ps.all {
		if err := p.Start(); err != nil {
			return nil, err
		}
	}
	if _, err := e.settled(ctx, 5*time.Minute); err != nil {
		return nil, err
	}
	f["restart_s"] = time.Since(began).Seconds()
	return f, l.finish(ctx)
}

// A disk is an ext4 in a file, mounted by a loop device.
type disk struct{ image, dir string }

// newDisk mounts one on dir; its file lies beside that, and takes as much room as is written.
func newDisk(ctx context.Context, dir string, bytes int64) (*disk, error) {
	d := &disk{image: dir + ".ext4", dir: dir}
	err := os.WriteFile(d.image, nil, 0o600)
	if err == nil {
		err = os.Truncate(d.image, bytes)
	}
	if err == nil {
		err = execute(ctx, "mkfs.ext4", "-q", "-m", "0", d.image)
	}
	if err == nil {
		err = d.mount(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(d.image))
	}
	return d, nil
}

func (d *disk) mount(ctx context.Context) error {
	return execute(ctx, "mount", "-o", "loop,noinit_itable", d.image, d.dir)
}

func (d *disk) unmount() error {
	if err := unix.Unmount(d.dir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", d.dir, err)
	}
	return nil
}

// powerOff loses what the file system has not handed to its device, the tail of its journal
// included. What a device has only in its own cache is not lost here.
func (d *disk) powerOff() error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush); err != nil {
		return fmt.Errorf("shut %s down: %w", d.dir, err)
	}
	return nil
}

// remove needs all processes ended that use it.
func (d *disk) remove() {
	if err := errors.Join(d.unmount(), os.Remove(d.image)); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// execute runs a program for what it does.
func execute(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
