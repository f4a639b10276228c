#!/usr/bin/env bash
# Runs make targets one after another, also after a failure. The last 100 lines show the failed tests'
# messages, the slowest tests and each stage's time. A stage prints its whole log only if it fails.
#
#   test/stages.sh TARGET...
#
# If PASSED names a directory, each stage that passes leaves a file there and is not run again.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
results=() failed=() messages=()
log=$(mktemp) times=$(mktemp)
trap 'rm -f "$log" "$times"' EXIT
trap 'exit 130' INT
for target in "$@"; do
	if [ -n "${PASSED:-}" ] && [ -e "$PASSED/$target" ]; then
		results+=("$(<"$PASSED/$target") (earlier run)")
		continue
	fi
	printf '\n=== make %s\n' "$target"
	began=$SECONDS result=ok
	make --no-print-directory --keep-going VERBOSE=-v "$target" 2>&1 | tee "$log" |
		grep --line-buffered -avE '^( |=== (RUN|PAUSE|CONT|NAME)|--- (PASS|SKIP)|PASS$)'
	if [ "${PIPESTATUS[0]}" != 0 ]; then
		result=FAILED failed+=("$target")
		messages+=("$(echo "=== failures of $target"; awk -f test/failures.awk "$log")")
		echo "=== log of $target"
		cat "$log"
	fi
	results+=("$(printf '%-6s %5d s  %s' "$result" $((SECONDS - began)) "$target")")
	[ "$result" != ok ] || [ -z "${PASSED:-}" ] || echo "${results[${#results[@]} - 1]}" >"$PASSED/$target"
	awk -v stage="$target" '/^--- (PASS|FAIL): / {printf "%12.0f s  %s: %s\n", substr($4, 2), stage, $3}' "$log" >>"$times"
done
for i in "${!messages[@]}"; do
	head -n $((60 / ${#messages[@]})) <<<"${messages[i]}"
done
printf '\n=== slowest tests\n'
sort -rn "$times" | sed -n 1,15p
printf '%s\n' '=== stages' "${results[@]}"
if [ ${#failed[@]} -gt 0 ]; then
	echo "=== failed after $SECONDS s with RAFTSMAN_SEED=${RAFTSMAN_SEED:-1}: ${failed[*]}"
	exit 1
fi
echo "=== passed in $SECONDS s"
