#!/usr/bin/env bash
# Runs only the tests that -short skips or shortens: those that call long(t) or testing.Short().
#
#   test/long.sh go test [FLAG...]
set -euo pipefail
cd "$(dirname "$0")/.."
found=$(find ./api ./cmd ./deploy ./internal ./pkg ./test/mutants -name '*_test.go' -exec awk '
	/^func / {name = $2; sub(/\(.*/, "", name)}
	/^\t.*(testing\.Short\(\))|^\t+long\(t\)/ && name != "long" {
		if (name !~ /^Test/) {
			print FILENAME ":" FNR ": move this check into the Test function, where test/long.sh finds it" >"/dev/stderr"
			exit 1
		}
		package = FILENAME
		sub(/\/[^\/]*$/, "", package)
		print package, name
	}' {} +)
# The package with most long tests starts first.
mapfile -t packages < <(cut -d' ' -f1 <<<"$found" | sort | uniq -c | sort -rn | awk '{print $2}')
exec "$@" -run "^($(cut -d' ' -f2 <<<"$found" | sort -u | paste -sd'|'))\$" "${packages[@]}"
