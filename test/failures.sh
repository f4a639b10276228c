#!/usr/bin/env bash
# Runs a command, usually `go test -v`, and repeats at the end what the tests
# that failed have said: in a long log they are hard to find.
set -uo pipefail
log=$(mktemp)
trap 'rm -f "$log"' EXIT
"$@" 2>&1 | tee "$log"
code=${PIPESTATUS[0]}
if [ "$code" != 0 ]; then
	printf '\n=== failed: %s\n' "$*"
	awk -f "$(dirname "$0")/failures.awk" "$log"
fi
exit "$code"
