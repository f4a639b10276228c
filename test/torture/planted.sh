#!/usr/bin/env bash
# Proves that `raftsman torture` finds bugs: for each patch in planted/, which puts one
# plausible mistake into a copy of the code, nodes that are processes of the patched
# binary are tortured by the unpatched one, with other seeds until it finds a violation.
# A patch can name another checker in a line that begins with "Found by": the simulation, the
# simulation of switches or of crowded disks, or the sweep of some generated faults.
#
#   test/torture/planted.sh [NAME...]
#
# PLANTED_TIME (600 seconds) bounds the search for each bug, BINARY (bin/raftsman) is the
# torturer. Histories of what was found stay in KEEP, if it is set.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
cd "$top"
limit=${PLANTED_TIME:-600} binary=$(realpath "${BINARY:-bin/raftsman}")
export CGO_ENABLED=0 # as in the Makefile, so that compiled packages come from the build cache
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ $# -gt 0 ]; then
	patches=("${@/#/test/torture/planted/}")
	patches=("${patches[@]/%/.patch}")
else
	patches=(test/torture/planted/*.patch)
fi

# simulate runs the patched copy's simulation until it finds a violation, which it prints.
simulate() {
	(cd "$work/tree" && overlay=$(go run ./internal/testkit/simgo) &&
		go test ${overlay:+"$overlay"} -tags invariants,simulation -ldflags=-checklinkname=0 -c -o "$work/simulation.test" ./test/simulation)
	mkdir -p "$work/tmp"
	local kind
	kind=$(sed -nE 's/^Found by the simulation of (switches|crowded).*/\1/p' "$patch")
	(cd "$work/tree/test/simulation" && TMPDIR=$work/tmp RAFTSMAN_SEED=1 RAFTSMAN_HOURS=10000 RAFTSMAN_OPERATOR=0 RAFTSMAN_KIND=$kind timeout "$limit" \
		"$work/simulation.test" -test.v -test.timeout 0 -test.run 'TestSimulation$') >"$work/out" 2>&1 || true
	sed -nE 's/^ +run_test\.go:[0-9]+: ([a-z-]+) at .*/\1/p' "$work/out" | sort | uniq -c | awk '{printf "%s %s, ", $1, $2}'
}

# sweep prints the generated faults that the patched copy does not survive.
sweep() {
	RAFTSMAN_SEED=1 make -C "$work/tree" sweep FAULTS="$1" >"$work/out" 2>&1 || true
	sed -nE 's/^ +sweep_test\.go:[0-9]+: ([^ ]+): exit status.*/\1/p' "$work/out" | awk '{printf "%s, ", $1}'
}

missed=0 n=0
for patch in "${patches[@]}"; do
	name=$(basename "$patch" .patch)
	n=$((n + 1))
	rm -rf "$work/tree"
	mkdir -p "$work/tree"
	git ls-files -z -co --exclude-standard -- . ':!bin' | while IFS= read -r -d '' f; do
		if [ -e "$f" ]; then printf '%s\0' "$f"; fi
	done | tar -c --null -T - | tar -x -C "$work/tree"
	(cd "$work/tree" && patch -s -p1 <"$top/$patch")
	start=$SECONDS seed=0 found='' processes=''
	if grep -q '^Found by the simulation' "$patch"; then
		found=$(simulate)
	elif faults=$(sed -n 's/^Found by the sweep of //p' "$patch") && [ -n "$faults" ]; then
		found=$(sweep "$faults")
	else
		(cd "$work/tree" && go build -buildvcs=false -ldflags=-w -o "$work/patched" ./cmd/raftsman)
		start=$SECONDS processes=1
	fi
	while [ -n "$processes" ] && [ -z "$found" ] && [ $((SECONDS - start)) -lt "$limit" ]; do
		seed=$((seed + 1))
		rm -rf "$work/run"
		code=0
		"$binary" torture --processes --program "$work/patched" --seed "$seed" --duration 45s --recovery 60s \
			--fail-fast --quiet --dir "$work/run" -o json >"$work/out" 2>"$work/err" || code=$?
		case $code in
		0) ;;
		1) found=$(sed -n 's/^      "kind": "\(.*\)",$/\1/p' "$work/out" | sort | uniq -c | awk '{printf "%s %s, ", $1, $2}') ;;
		*)
			echo "the run itself failed:"
			cat "$work/err"
			exit 1
			;;
		esac
	done
	printf '%-24s ' "$name"
	if [ -z "$found" ]; then
		echo "NOT FOUND in $((SECONDS - start)) s, $seed seeds"
		missed=$((missed + 1))
		continue
	fi
	by="with seed $seed"
	[ "$seed" -gt 0 ] || by="by the simulation"
	echo "found in $((SECONDS - start)) s $by: ${found%, }"
	if [ -n "${KEEP:-}" ] && [ "$seed" -gt 0 ]; then
		mkdir -p "$KEEP/$name"
		cp "$work"/run/history.* "$work/out" "$KEEP/$name/"
	fi
done
echo "$((n - missed)) of $n planted bugs found"
[ "$missed" -eq 0 ]
