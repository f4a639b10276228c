#!/usr/bin/env bash
# Repeats tests while every core is kept busy, and stops at the first failure. Each run is a new
# process with the next seed. `make stress` sets the variables.
set -euo pipefail
cd "$(dirname "$0")/.."
fail() {
	echo "stress: $*" >&2
	exit 2
}
count=${COUNT:-30}
if [ ! -d "${PKG:-}" ] || [ -z "${RUN:-}" ] || ! [[ $count =~ ^[1-9][0-9]*$ ]]; then
	fail "usage: make stress PKG=DIRECTORY RUN=REGEXP [COUNT=30] [TAGS=system] [ARGS=-test.short]"
fi
work=$(mktemp -d) load=()
trap 'kill "${load[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
tmp=$(./test/tmpdir.sh)
cd "$PKG"
read -ra flags <<<"${FLAGS:--tags=${TAGS:-}}"
CGO_ENABLED=${CGO_ENABLED:-0} go test -c -vet=off "${flags[@]}" -o "$work/test" .
[ -x "$work/test" ] || fail "$PKG has no tests; some need TAGS=system or compat"

for _ in $(seq $((2 * $(getconf _NPROCESSORS_ONLN)))); do
	(while kill -0 $$ 2>/dev/null; do :; done) &
	load+=($!)
done
for run in $(seq "$count"); do
	seed=$((${RAFTSMAN_SEED:-1} + run - 1))
	if ! TMPDIR=$tmp RAFTSMAN_SEED=$seed "$work/test" -test.run "$RUN" -test.v -test.timeout 20m "$@" >"$work/log" 2>&1; then
		cat "$work/log"
		echo "stress: run $run of $count failed with RAFTSMAN_SEED=$seed"
		exit 1
	fi
	if ! grep -q '^--- PASS' "$work/log" || grep -q 'no tests to run' "$work/log"; then
		fail "no test ran in $PKG: check RUN=$RUN and TAGS"
	fi
	echo "stress: run $run of $count passed, $SECONDS s so far"
done
