#!/usr/bin/env bash
# Runs the examples of pkg/ in a module with another path, which can import nothing internal.
# Arguments are flags for go test. EXAMPLES names another source tree whose examples run instead.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for example in "${EXAMPLES:-$top}"/pkg/*/example_test.go; do
	package=$(basename "$(dirname "$example")")
	mkdir "$work/$package"
	cp "$example" "$work/$package/"
done
cp "$top/go.mod" "$top/go.sum" "$work/"
cd "$work"
go mod edit -module example.com/program -require github.com/raftsman/raftsman@v0.0.0 -replace "github.com/raftsman/raftsman=$top"
go test "$@" ./...
