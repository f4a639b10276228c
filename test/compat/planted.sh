#!/usr/bin/env bash
# Proves that the checks of compatibility detect breaks. Each patch in planted/ breaks one
# thing in a copy of the tree, and the test that it names must fail and say what it found.
#
#   test/compat/planted.sh [NAME...]
#
# The lines before a patch's diff say how to check it:
#
#   test:     the test or subtest that must fail
#   reports:  text that the test's output must contain (optional)
#   package:  where the test is (default ./test/compat)
#   tags:     its build tags (default compat)
#   make:     the targets that it needs (default build)
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
cd "$top"
export CGO_ENABLED=0 RAFTSMAN_RELEASES=last
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ $# -gt 0 ]; then
	patches=("${@/#/test/compat/planted/}")
	patches=("${patches[@]/%/.patch}")
else
	patches=(test/compat/planted/*.patch)
fi

# header prints a header of the current patch, or the default.
header() {
	local value
	value=$(sed -n "/^\(diff\|---\) /q; s/^$1: //p" "$patch")
	echo "${value:-${2:-}}"
}

# copy makes a fresh copy of the tree. It keeps bin/, so that unchanged programs are not
# linked again, and shares the built releases.
copy() {
	rm -rf "$work/tree"
	mkdir -p "$work/tree/.cache"
	git ls-files -z -co --exclude-standard | while IFS= read -r -d '' f; do
		if [ -e "$f" ]; then printf '%s\0' "$f"; fi
	done | tar -c --null -T - | tar -x -C "$work/tree"
	ln -s "$work/bin" "$work/tree/bin"
	ln -s "$top/.cache/releases" "$work/tree/.cache/releases"
}

test/compat/build.sh
mkdir "$work/bin"
cp bin/etcd bin/etcdctl "$work/bin"
missed=0
for patch in "${patches[@]}"; do
	test=$(header test) reports=$(header reports)
	[ -n "$test" ] || { echo "$patch names no test" >&2; exit 2; }
	read -ra targets <<<"$(header make build)"
	printf '%-32s %-32s ' "$(basename "$patch" .patch)" "$test"
	start=$SECONDS
	copy
	if ! (cd "$work/tree" && patch -s -p1 <"$top/$patch" && make -s "${targets[@]}") >"$work/log" 2>&1; then
		problem="DOES NOT APPLY OR COMPILE"
	elif (cd "$work/tree" && go test -trimpath -vet=off -tags "$(header tags compat)" -count=1 \
		-run "^$test\$" "$(header package ./test/compat)") >"$work/log" 2>&1; then
		problem="NOT FOUND"
	elif ! grep -q -- "^ *--- FAIL: $test " "$work/log"; then
		problem="NOT FOUND: the run itself failed"
	elif ! grep -qF -- "$reports" "$work/log"; then
		problem="NOT FOUND: the test failed without reporting '$reports'"
	else
		line=$(grep -m 1 -F -- "${reports:---- FAIL}" "$work/log" | sed -E 's/^\s+//' | cut -c 1-170)
		echo "found in $((SECONDS - start)) s: $line"
		continue
	fi
	echo "$problem"
	tail -n 40 "$work/log"
	missed=$((missed + 1))
done
echo "$((${#patches[@]} - missed)) of ${#patches[@]} planted breaks found"
[ "$missed" -eq 0 ]
