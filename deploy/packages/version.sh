#!/usr/bin/env bash
# Prints the version of this source as internal/base/version does, without the v. The commit's time
# makes the packages of a -dev version sort in order, and before its release.
set -euo pipefail
cd "$(dirname "$0")/../.."
version=$(tr -d '[:space:]' <internal/base/version/VERSION)
# A source archive has no .git, but may be unpacked in another repository.
if [ -e .git ] && commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null); then
	if [[ $version == *-dev ]]; then
		version+=.$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd).g${commit:0:7}
	fi
	git diff --quiet HEAD -- || version+=+dirty
fi
echo "$version"
