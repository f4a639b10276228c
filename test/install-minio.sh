#!/usr/bin/env bash
# Installs a pinned MinIO into the user's cache unless it is there, and prints its path. It takes
# conda-forge's build if micromamba is installed, and otherwise compiles MinIO, which takes minutes.
set -euo pipefail
version=2025.01.20.14.49.07 tag=RELEASE.2025-01-20T14-49-07Z
dir=${XDG_CACHE_HOME:-$HOME/.cache}/raftsman/minio-$version
if [ ! -x "$dir/bin/minio" ]; then
	rm -rf "$dir"
	if ! { command -v micromamba >/dev/null && micromamba create -qy -p "$dir" -c conda-forge "minio-server=$version"; }; then
		CGO_ENABLED=0 GOBIN=$dir/bin go install "github.com/minio/minio@$tag"
	fi >&2
fi
echo "$dir/bin/minio"
