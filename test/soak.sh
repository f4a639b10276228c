#!/usr/bin/env bash
# Runs stages with a new seed. After a failure or an interruption, the same command on the same code
# keeps the seed, and runs only the stages that have not passed.
#
#   test/soak.sh TARGET...
set -euo pipefail
cd "$(dirname "$0")/.."
export RAFTSMAN_HOURS=${RAFTSMAN_HOURS:-10}
export CI=true # a Go on which seeds do not replay fails test-simulation
run=$({
	git rev-parse HEAD
	git diff HEAD
	git ls-files --others --exclude-standard | git hash-object --stdin-paths
	env | grep '^RAFTSMAN_' | sort
	echo "$* ${MAKEFLAGS:-}"
} | git hash-object --stdin)
state=.cache/soak/$run
mkdir -p "$state"
[ -s "$state/seed" ] || echo "${RAFTSMAN_SEED:-$((RANDOM << 15 | RANDOM))}" >"$state/seed"
RAFTSMAN_SEED=$(<"$state/seed")
export RAFTSMAN_SEED
echo "soak: RAFTSMAN_SEED=$RAFTSMAN_SEED; remove $state to start over"
PASSED=$state ./test/stages.sh "$@"
rm -r "$state"
