package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const ext4, xfs = "ext4", "xfs"

// fileSystems are the values of -fs, with the command that makes each and the options that mount it.
var fileSystems = map[string]struct {
	mkfs    []string
	options string
}{
	ext4: {mkfs: []string{"mkfs.ext4", "-q", "-m", "0"}, options: "noinit_itable"},
	xfs:  {mkfs: []string{"mkfs.xfs", "-q"}, options: "defaults"},
}

// A disk is a file system in a file, mounted by a loop device.
type disk struct{ kind, image, dir string }

// newDisk mounts one on dir. Its file takes as much room as is written.
func newDisk(ctx context.Context, cfg *config, dir string, bytes int64) (*disk, error) {
	image, err := os.CreateTemp(cmp.Or(cfg.images, cfg.dir), "raftsman-bench-disk-")
	if err != nil {
		return nil, err
	}
	d := &disk{kind: cmp.Or(cfg.fs, ext4), image: image.Name(), dir: dir}
	err = errors.Join(image.Truncate(bytes), image.Close(), os.MkdirAll(dir, 0o755))
	if err == nil {
		err = execute(ctx, append(slices.Clone(fileSystems[d.kind].mkfs), d.image)...)
	}
	if err == nil {
		err = d.mount(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(d.image))
	}
	return d, nil
}

// mount uses a device that bypasses the page cache, as a real one does.
func (d *disk) mount(ctx context.Context) error {
	device, err := output(ctx, "losetup", "--direct-io=on", "--find", "--show", d.image)
	if err != nil {
		return fmt.Errorf("attach %s to a loop device: %w", d.image, err)
	}
	err = execute(ctx, "mount", "-o", fileSystems[d.kind].options, device, d.dir)
	return errors.Join(err, execute(context.WithoutCancel(ctx), "losetup", "--detach", device)) // it stays until the unmount
}

func (d *disk) unmount() error {
	if err := unix.Unmount(d.dir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", d.dir, err)
	}
	return nil
}

// written returns all that the device has been given, with the journal and the kernel's write-back.
func (d *disk) written() (operations, bytes int64, err error) {
	const writesField, sectorsField, sector = 4, 6, 512
	device, err := deviceOf(d.dir)
	if err != nil {
		return 0, 0, err
	}
	text, err := os.ReadFile("/sys/dev/block/" + device + "/stat")
	fields := strings.Fields(string(text))
	if len(fields) <= sectorsField {
		return 0, 0, errors.Join(fmt.Errorf("device %s has no statistics", device), err)
	}
	operations, err = strconv.ParseInt(fields[writesField], 10, 64)
	sectors, sectorsErr := strconv.ParseInt(fields[sectorsField], 10, 64)
	return operations, sectors * sector, errors.Join(err, sectorsErr)
}

// powerOff loses what the file system has not handed to its device, the tail of its journal
// included. What a device has only in its own cache is not lost here.
func (d *disk) powerOff() error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH; XFS has the same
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
