#!/usr/bin/env bash
# Runs the examples of pkg/ in a module with another path, which can import nothing internal.
# Arguments are flags for go test.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for package in election replication node raftsmantest; do
	mkdir "$work/$package"
	cp "$top/pkg/$package/example_test.go" "$work/$package/"
done
cp "$top/go.mod" "$top/go.sum" "$work/"
cd "$work"
go mod edit -module example.com/program -require github.com/raftsman/raftsman@v0.0.0 -replace "github.com/raftsman/raftsman=$top"
go test "$@" ./...
