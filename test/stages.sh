#!/usr/bin/env bash
# Runs make targets one after another, also after a failure, and ends with a table of results.
#
#   test/stages.sh TARGET...
set -uo pipefail
cd "$(dirname "$0")/.." || exit
results=() failed=()
for target in "$@"; do
	printf '\n=== make %s\n' "$target"
	began=$SECONDS result=ok
	if ! make --no-print-directory --keep-going "$target"; then
		result=FAILED failed+=("$target")
	fi
	results+=("$(printf '%-6s %5d s  %s' "$result" $((SECONDS - began)) "$target")")
done
printf '%s\n' '' "${results[@]}"
if [ ${#failed[@]} -gt 0 ]; then
	echo "=== failed after $SECONDS s with RAFTSMAN_SEED=${RAFTSMAN_SEED:-1}: ${failed[*]}"
	exit 1
fi
echo "=== passed in $SECONDS s"
