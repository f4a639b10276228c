#!/usr/bin/env bash
# Installs an etcd server into the user's cache unless it is there, and prints its path.
#
#   test/install-etcd.sh 3.5.37    compiles that release
#   test/install-etcd.sh debian    unpacks Debian's package, because 3.4 does not build as a module
set -euo pipefail
version=${1:?name a version of etcd, or debian}
main=$(dirname "$(realpath "$0")")/../deploy/etcd/cmd/etcd/main.go
dir=${XDG_CACHE_HOME:-$HOME/.cache}/raftsman/etcd-$version
if [ ! -x "$dir/usr/bin/etcd" ]; then
	rm -rf "$dir"
	mkdir -p "$dir"
	cd "$dir"
	if [ "$version" = debian ]; then
		apt-get download -qq etcd-server
		dpkg -x etcd-server_*.deb .
	else
		cp "$main" .
		go mod init etcd
		go get "go.etcd.io/etcd/server/v3@v$version"
		CGO_ENABLED=0 go build -mod=mod -o usr/bin/etcd .
	fi >&2
fi
echo "$dir/usr/bin/etcd"
