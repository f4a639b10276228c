#!/usr/bin/env bash
# Builds the commits in releases.txt from git history: the source of each goes to
# .cache/releases/COMMIT/src and its binary to .cache/releases/COMMIT/raftsman.
# With RAFTSMAN_RELEASES=last, only the newest gets a binary.
#
# Run it with `make build-releases`, whose GOFLAGS let it share the build cache with `make build`.
set -euo pipefail
cd "$(dirname "$0")/../.."
mapfile -t commits < <(awk '{sub(/#.*/, "")} NF {print $1}' test/compat/releases.txt)
case ${RAFTSMAN_RELEASES:-all} in
all) selected=("${commits[@]}") ;;
last) selected=("${commits[-1]}") ;;
*)
	echo "RAFTSMAN_RELEASES is \"$RAFTSMAN_RELEASES\": set it to all or last" >&2
	exit 2
	;;
esac

for commit in "${commits[@]}"; do
	dir=.cache/releases/$commit
	[ -d "$dir/src" ] && continue
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "released commit $commit is not in this clone: run 'git fetch --unshallow', or correct test/compat/releases.txt" >&2
		exit 1
	fi
	mkdir -p "$dir/src.partial"
	git archive "$commit" | tar -x -C "$dir/src.partial"
	mv "$dir/src.partial" "$dir/src"
done

for commit in "${selected[@]}"; do
	dir=.cache/releases/$commit
	[ -x "$dir/raftsman" ] && continue
	# With -trimpath, the cache's keys do not depend on the directory, so a new clone only links.
	CGO_ENABLED=0 GOGC=400 go -C "$dir/src" build -trimpath -buildvcs=false -ldflags "-s -w -X main.buildVersion=$commit" -o ../raftsman ./cmd/raftsman
done
