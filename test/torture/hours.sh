#!/usr/bin/env bash
# Adds up hours of torture or of simulation on one build, in runs that are kept in a
# directory. Interrupted, the same command goes on with the seeds that are left; the
# directory keeps the programs that it began with, so that all its hours are of one build.
#
#   test/torture/hours.sh DIR torture HOURS     runs of ten minutes with real processes;
#                                               three nodes for even seeds, five for odd
#   test/torture/hours.sh DIR simulation HOURS  runs of ten simulated hours, a seed for each hour
#
# SEED is the first seed (1), JOBS how many runs there are at once (one for each core).
# A run that is not valid leaves its history in DIR, and a file SEED.failed with what it
# printed. It is not made again, nor is another one begun, until that file is removed.
# The exit code is 0 if all the hours were run and were valid.
set -euo pipefail
if [ $# -ne 3 ] || ! [[ $2 =~ ^(torture|simulation)$ && $3 =~ ^[0-9]+$ ]]; then
	sed -n '2,/^set /s/^# \?//p' "$0" >&2
	exit 2
fi
top=$(cd "$(dirname "$0")/../.." && pwd)
kind=$2 hours=$3 first=${SEED:-1}
mkdir -p "$1/$kind"
cd "$1/$kind"
dir=$PWD
shopt -s nullglob

build() {
	export CGO_ENABLED=0
	git -C "$top" describe --always --dirty >build
	if [ "$kind" = torture ]; then
		go build -C "$top" -trimpath -ldflags "-X main.buildVersion=$(<build)" -o "$dir/program.new" ./cmd/raftsman
	else
		overlay=$(go run -C "$top" ./internal/testkit/simgo)
		go test -C "$top" -c -trimpath -vet=off ${overlay:+"$overlay"} -tags invariants,simulation -ldflags=-checklinkname=0 -o "$dir/program.new" ./test/simulation
	fi
	mv program.new program
}

# Where runs share the processors, their etcd is at times too slow for leases of two seconds,
# and a node that has to be rebuilt needs several tries of a minute each.
torture() {
	./program torture --processes --duration 10m --recovery 10m --rate 60 --nodes $((3 + $1 % 2 * 2)) --seed "$1" --dir "$1.dir" --quiet -o json
}

simulation() {
	TMPDIR=$PWD/$1.dir RAFTSMAN_SEED=$1 RAFTSMAN_HOURS=10 \
		GODEBUG=gcshrinkstackoff=1,madvdontneed=0 ./program -test.run '^TestSimulation$' -test.timeout 2h
}

one() {
	shopt -s nullglob
	local failed=(*.failed) code=0
	[ ! -e "$2.valid" ] && [ ${#failed[@]} -eq 0 ] || return 0
	rm -rf "$2.dir"
	mkdir "$2.dir"
	"$1" "$2" >"$2.log" 2>&1 || code=$?
	case $code in
	0) rm -r "$2.dir" && mv "$2.log" "$2.valid" && echo "seed $2: valid" ;;
	130 | 143) ;; # interrupted
	*) mv "$2.log" "$2.failed" ;;
	esac
}

[ -x program ] || build
step=10 seeds=$hours
[ "$kind" = simulation ] || step=1 seeds=$((hours * 6))
export -f one torture simulation
seq "$first" "$step" $((first + seeds - 1)) | xargs -n 1 -P "${JOBS:-$(nproc)}" bash -c 'one "$0" "$1"' "$kind"

cat /dev/null ./*.valid | awk -v kind="$kind" -v build="$(<build)" '
	/^10.00 simulated hours, / {hours += $1; records += $4; faults += $9}
	/^  "records":/ {hours += 1 / 6; records += $2}
	/^  "faults":/ {faults += $2}
	END {printf "%s of %s: %.2f valid hours, %d records acknowledged, %d faults\n", kind, build, hours, records, faults}'
for failed in *.failed; do
	echo "NOT VALID: $dir/$failed"
done
[ -z "${failed:-}" ]
