#!/usr/bin/env bash
# Prints a directory for the temporary files of tests: /dev/shm if it is large enough and
# can hold programs, or else the usual one. A file system in memory saves the CPU time of
# every fsync. A TMPDIR that is set always wins.
set -euo pipefail
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && [ -r /proc/meminfo ] &&
	! grep -qE '^\S+ /dev/shm .*noexec' /proc/mounts &&
	[ "$(df -Pk /dev/shm | awk 'NR == 2 {print $4}')" -gt $((6 << 20)) ] &&
	[ "$(awk '/^MemAvailable/ {print $2}' /proc/meminfo)" -gt $((10 << 20)) ]; then
	echo /dev/shm
else
	echo "${TMPDIR:-/tmp}"
fi
