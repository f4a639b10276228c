#!/usr/bin/env bash
# Checks that every planted bug still applies to the code, as the scripts that plant them apply it.
set -euo pipefail
cd "$(dirname "$0")/../.."
code=0
while IFS= read -r file; do
	if ! patch --dry-run --force --silent -p1 <"$file"; then
		echo "lint: $file does not apply; plant the same bug in today's code" >&2
		code=1
	fi
done < <(find test -name '*.patch')
exit "$code"
