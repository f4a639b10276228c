#!/usr/bin/env bash
# Builds each commit in releases.txt from git history: its source goes to
# .cache/releases/COMMIT/src and its binary to .cache/releases/COMMIT/raftsman.
set -euo pipefail
cd "$(dirname "$0")/../.."
mapfile -t commits < <(awk '{sub(/#.*/, "")} NF {print $1}' test/compat/releases.txt)
for commit in "${commits[@]}"; do
	dir=.cache/releases/$commit
	[ -x "$dir/raftsman" ] && continue
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "released commit $commit is not in this clone: run 'git fetch --unshallow', or correct test/compat/releases.txt" >&2
		exit 1
	fi
	rm -rf "$dir"
	mkdir -p "$dir/src"
	git archive "$commit" | tar -x -C "$dir/src"
	# With the flags of `make build`, unchanged packages come from the build cache.
	(cd "$dir/src" && CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w -X main.buildVersion=$commit" -o ../raftsman ./cmd/raftsman)
done
