#!/usr/bin/env bash
# Runs make targets one after another, also after a failure, and ends with a table of results.
# It repeats the failed tests' messages before the table, within the last 100 lines.
#
#   test/stages.sh TARGET...
set -uo pipefail
cd "$(dirname "$0")/.." || exit
results=() failed=() messages=()
log=$(mktemp)
trap 'rm -f "$log"' EXIT
for target in "$@"; do
	printf '\n=== make %s\n' "$target"
	began=$SECONDS result=ok
	if ! make --no-print-directory --keep-going "$target" 2>&1 | tee "$log"; then
		result=FAILED failed+=("$target")
		messages+=("$(echo "=== failures of $target"; awk -f test/failures.awk "$log")")
	fi
	results+=("$(printf '%-6s %5d s  %s' "$result" $((SECONDS - began)) "$target")")
done
for i in "${!messages[@]}"; do
	head -n $((80 / ${#messages[@]})) <<<"${messages[i]}"
done
printf '%s\n' '' "${results[@]}"
if [ ${#failed[@]} -gt 0 ]; then
	echo "=== failed after $SECONDS s with RAFTSMAN_SEED=${RAFTSMAN_SEED:-1}: ${failed[*]}"
	exit 1
fi
echo "=== passed in $SECONDS s"
