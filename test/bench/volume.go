package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const cgroupRoot = "/sys/fs/cgroup"

// volumeLimits are what a node may write in a second.
type volumeLimits struct{ operations, bytes int64 }

// A volume is a cgroup that limits one node's writes, as a rented volume does.
type volume struct {
	dir     string
	device  string // major:minor
	unified bool   // cgroup v2. Version 1 neither limits nor counts the kernel's write-back.
}

// newVolume limits the writes to the device that holds dataDir.
func newVolume(dataDir string, limits volumeLimits) (_ *volume, err error) {
	v, parent := &volume{}, filepath.Join(cgroupRoot, "blkio")
	if v.device, err = deviceOf(dataDir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(parent); err != nil {
		v.unified, parent = true, cgroupRoot
	}
	if v.dir, err = os.MkdirTemp(parent, "raftsman-bench-"); err != nil {
		return nil, fmt.Errorf("limited volumes need root and a writable %s: %w", cgroupRoot, err)
	}
	if err := v.limit(limits); err != nil {
		v.remove()
		return nil, fmt.Errorf("limited volumes need the cgroup controller blkio, or io in %s/cgroup.subtree_control: %w", cgroupRoot, err)
	}
	return v, nil
}

// deviceOf returns the whole disk under a directory, because a partition cannot be limited.
func deviceOf(dir string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return "", fmt.Errorf("%s: %w", dir, err)
	}
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	if _, err := os.Stat(device + "/partition"); err == nil {
		device += "/.."
	}
	number, err := os.ReadFile(device + "/dev")
	if err != nil {
		return "", fmt.Errorf("%s is not on a block device: name a directory on ext4 or XFS with -dir: %w", dir, err)
	}
	return strings.TrimSpace(string(number)), nil
}

func (v *volume) limit(l volumeLimits) error {
	set := func(file, value string) error {
		return os.WriteFile(filepath.Join(v.dir, file), []byte(v.device+" "+value), 0o644)
	}
	if v.unified {
		return set("io.max", fmt.Sprintf("wiops=%d wbps=%d", l.operations, l.bytes))
	}
	return errors.Join(set("blkio.throttle.write_iops_device", fmt.Sprint(l.operations)), set("blkio.throttle.write_bps_device", fmt.Sprint(l.bytes)))
}

// wrap returns a command that runs another in the cgroup, with the same process id.
func (v *volume) wrap(args []string) []string {
	return append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(v.dir, "cgroup.procs")}, args...)
}

// written returns what has counted against the limits.
func (v *volume) written() (operations, bytes int64, err error) {
	if v.unified {
		stat := filepath.Join(v.dir, "io.stat")
		operations, err = v.counter(stat, " wios=")
		bytes, bytesErr := v.counter(stat, " wbytes=")
		return operations, bytes, errors.Join(err, bytesErr)
	}
	operations, err = v.counter(filepath.Join(v.dir, "blkio.throttle.io_serviced"), " Write ")
	bytes, bytesErr := v.counter(filepath.Join(v.dir, "blkio.throttle.io_service_bytes"), " Write ")
	return operations, bytes, errors.Join(err, bytesErr)
}

// counter returns the number after a label in the device's lines of a file. It is 0 before the first write.
func (v *volume) counter(file, label string) (n int64, err error) {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if _, rest, found := strings.Cut(line, label); found && strings.HasPrefix(line, v.device+" ") {
			_, err = fmt.Sscan(rest, &n)
		}
	}
	return n, err
}

// remove needs the node to have exited.
func (v *volume) remove() {
	if err := os.Remove(v.dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}
