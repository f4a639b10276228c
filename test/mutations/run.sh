#!/usr/bin/env bash
# Proves that the tests find bugs: each patch here puts one plausible mistake into a
# copy of the code, and the test that it names must fail. What it means to a user is
# in the patch's first lines. Add no patch for a change that `make mutants` can make.
#
#   test/mutations/run.sh [NAME...]   NAME is a patch in this directory
#   test/mutations/run.sh FILE...     patches from elsewhere. Where one names no test, all
#                                     tests of the packages that it changes run, then those of
#                                     the packages that import them, then the simulation
#   test/mutations/run.sh --sane      runs the named tests once without any patch
#
# A test is run again, with seeds from 1 on, until it fails or MUTATION_TIME (600 seconds)
# is over. A panic counts only if it comes from this repository's own code.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
here=$top/test/mutations
limit=${MUTATION_TIME:-600}
export CGO_ENABLED=0 # as in the Makefile, so that compiled packages come from the build cache
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# copy makes a fresh copy of the tree. What was built from the last one goes with it.
copy() {
	rm -rf "$work/tree" "$work/built"
	mkdir -p "$work/tree" "$work/built"
	(cd "$top" && git ls-files -z -co --exclude-standard -- . ':!bin' | while IFS= read -r -d '' f; do
		if [ -e "$f" ]; then printf '%s\0' "$f"; fi
	done | tar -c --null -T - | tar -x -C "$work/tree")
}

# built is where the tests of a package are once they were compiled.
built() { echo "$work/built/${1//\//_}.test"; }

# build compiles the tests of a package; -trimpath lets copies share Go's cache.
build() {
	local flags=(-ldflags=-w) # nobody debugs them, and the linker is done sooner
	[ "$1" != ./test/simulation ] || flags=(-tags simulation '-ldflags=-w -checklinkname=0')
	[ "$1" != ./test/ageing ] || flags+=(-tags ageing)
	(cd "$work/tree" && go test -c -trimpath -vet=off "${flags[@]}" -o "$(built "$1")" "$1") >"$work/log" 2>&1
}

# run runs some tests of a package once.
run() {
	(cd "$work/tree/$1" && "$(built "$1")" -test.run "$2" -test.count 1 -test.failfast -test.timeout "${limit}s") >"$work/log" 2>&1
}

# verdict says why a run has failed, or nothing if that proves nothing: a test that
# hangs, or a panic of which no frame is in the code under test.
verdict() {
	if grep -qE '^(panic|fatal error): ' "$work/log"; then
		grep -qE '^panic: test timed out' "$work/log" && return
		awk '/^goroutine .*running/ {on = 1} on && /^$/ {exit} on' "$work/log" |
			grep -E '^	github.com/raftsman/raftsman/(internal|pkg|cmd)/' |
			grep -qvE '_test\.go:|/internal/(storage/vfs|testkit)/' || return
		grep -m 1 -E '^(panic|fatal error): ' "$work/log"
		return
	fi
	grep -q -- '^--- FAIL: ' "$work/log" || return
	local test
	test=$(grep -oE -- '--- FAIL: [^ ]+' "$work/log" | tail -n 1 | cut -d ' ' -f 3)
	printf '%s: %s\n' "$test" "$(grep -E '^ +[a-z0-9_]+\.go:[0-9]+: ' "$work/log" |
		grep -m 1 -vE ': ((RAFTSMAN_[A-Z]+=[0-9]+ ?)+|seed [0-9]+)$' | sed -E 's/^ +//' | cut -c 1-160)"
}

tests() { sed -n 's/^Found by: //p' "$1"; }

# suite lists the packages whose tests may find a patch that names none: those that it
# changes, those that import them, and the simulation.
suite() {
	(cd "$work/tree" && go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Imports}} {{.TestImports}} {{.XTestImports}}{{end}}' ./...) |
		tac | tr -d '[]' | sed 's|github.com/raftsman/raftsman/|./|g' |
		awk -v changed="$(sed -n 's|^+++ b/\(.*\)/[^/]*\.go.*|./\1|p' "$1")" '
			BEGIN {n = split(changed, names, "\n"); for (i = 1; i <= n; i++) is[names[i]] = 1}
			is[$1] {print $1; next}
			{for (i = 2; i <= NF; i++) if (is[$i]) {later = later $1 "\n"; break}}
			END {printf "%s", later}'
	echo ./test/simulation
}

if [ "${1:-}" = --sane ]; then
	copy
	failed=0
	while read -r line; do
		for package in ${line% *}; do
			start=$SECONDS
			if build "$package" && run "$package" "${line##* }"; then
				echo "ok   $package ${line##* } in $((SECONDS - start)) s"
			else
				echo "FAIL $package ${line##* }"
				cat "$work/log"
				failed=1
			fi
		done
	done < <(for p in "$here"/*.patch; do tests "$p"; done | sort -u)
	exit $failed
fi

patches=()
[ $# -gt 0 ] || patches=("$here"/*.patch)
for name in "$@"; do
	if [ -f "$name" ]; then
		patches+=("$(realpath "$name")")
	else
		patches+=("$here/${name%.patch}.patch")
		[ -f "${patches[-1]}" ] || { echo "there is no patch $name" >&2; exit 2; }
	fi
done

missed=0
for patch in "${patches[@]}"; do
	copy
	(cd "$work/tree" && patch -s -p1 <"$patch")
	printf '%-40s ' "$(realpath --relative-base="$here" "${patch%.patch}")"
	line=$(tests "$patch")
	pattern=${line##* }
	read -ra packages <<<"${line% *}"
	[ -n "$line" ] || mapfile -t packages < <(suite "$patch")
	start=$SECONDS why='' rounds=0 odd=
	while [ -z "$why" ] && [ $((SECONDS - start)) -lt "$limit" ] && [ -z "$odd" ]; do
		rounds=$((rounds + 1))
		for package in "${packages[@]}"; do
			[ $((SECONDS - start)) -lt "$limit" ] || break
			if [ ! -e "$(built "$package")" ]; then
				compiling=$SECONDS
				if ! build "$package"; then
					echo "DOES NOT COMPILE"
					cat "$work/log"
					missed=$((missed + 1))
					continue 3
				fi
				start=$((start + SECONDS - compiling))
			fi
			RAFTSMAN_SEED=$rounds run "$package" "${pattern:-.}" && continue
			why=$(verdict)
			[ -n "$why" ] || odd=1
			break
		done
	done
	if [ -n "$why" ]; then
		echo "found in $((SECONDS - start)) s by $why"
		continue
	fi
	missed=$((missed + 1))
	if grep -q '^panic: test timed out' "$work/log"; then
		echo "NOT FOUND: a test hangs"
	elif [ -n "$odd" ]; then
		echo "NOT FOUND: the run itself failed"
		head -n 40 "$work/log"
	else
		echo "NOT FOUND in $((SECONDS - start)) s, $rounds runs"
	fi
done
echo "$((${#patches[@]} - missed)) of ${#patches[@]} found"
[ "$missed" -eq 0 ]
