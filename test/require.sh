#!/usr/bin/env bash
# Fails unless each named program is on the PATH, in the version that the tests need or a later one.
#   require.sh javac mvn python3 node
set -euo pipefail
python=$(cat "$(dirname "$0")/../.python-version")
declare -A needed=([javac]="Java 25" [mvn]="Maven 3.10" [python3]="Python $python" [node]="Node.js 26")
status=0
for program in "$@"; do
	least=${needed[$program]#* }
	found=$("$program" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) || true
	if ! printf '%s\n' "$least" "$found" | sort --version-sort --check=quiet; then
		echo "The tests need ${needed[$program]} or later, but the PATH has ${found:+version }${found:-no} ${found:+of }$program. Install it, and put it first on the PATH." >&2
		status=1
	fi
done
exit $status
