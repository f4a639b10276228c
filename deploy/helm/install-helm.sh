#!/usr/bin/env bash
# Installs a pinned Helm into the user's cache unless it is there, and prints its path. It takes
# conda-forge's build if micromamba is installed, and otherwise compiles Helm, which takes minutes.
set -euo pipefail
version=4.2.0
dir=${XDG_CACHE_HOME:-$HOME/.cache}/raftsman/helm-$version
if [ ! -x "$dir/bin/helm" ]; then
	rm -rf "$dir"
	if ! { command -v micromamba >/dev/null && micromamba create -qy -p "$dir" -c conda-forge "kubernetes-helm=$version"; }; then
		CGO_ENABLED=0 GOBIN=$dir/bin go install "helm.sh/helm/v4/cmd/helm@v$version"
	fi >&2
fi
echo "$dir/bin/helm"
