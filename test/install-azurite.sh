#!/usr/bin/env bash
# Installs a pinned Azurite, Microsoft's emulator of Azure Storage, into the user's cache unless it is
# there, and prints the path of its Blob service. It needs Node.js 26.
set -euo pipefail
version=3.37.0
dir=${XDG_CACHE_HOME:-$HOME/.cache}/raftsman/azurite-$version
mkdir -p "$dir"
exec 9>"$dir.lock"
flock 9 # the tests of two packages call this at once
if [ ! -x "$dir/node_modules/.bin/azurite-blob" ]; then
	npm install --silent --ignore-scripts --no-audit --no-fund --prefix "$dir" "azurite@$version" >&2
fi
echo "$dir/node_modules/.bin/azurite-blob"
