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
cd "$work"
go mod init example.com/program
go work init . "$top" # unlike a replacement, a workspace shares the build cache
go test "$@" ./...
