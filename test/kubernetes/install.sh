#!/usr/bin/env bash
# install.sh DIR puts Kubernetes, Helm, etcd and CoreDNS from conda-forge into DIR/env, and a container
# runtime from Debian into DIR/deb. It skips what is there already.
set -euo pipefail
mkdir -p "${1:?usage: install.sh DIR}"
cd "$1"

if ! hash ip jq nft openssl 2>/dev/null; then
	apt-get -qq update
	apt-get -qq install --no-install-recommends iproute2 jq nftables openssl
fi

if [ ! -x env/bin/kubelet ]; then
	if ! hash micromamba 2>/dev/null; then
		echo "install.sh: Kubernetes comes from conda-forge; install micromamba, or set KUBE_TOOLS to an earlier installation" >&2
		exit 1
	fi
	micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge \
		kubernetes-{server,node,client}=1.34 kubernetes-helm etcd coredns
fi

# These are only unpacked, because installing containerd would start it as a service.
if [ ! -d deb ]; then
	work=$(mktemp -d -p "$PWD")
	trap 'rm -rf "$work"' EXIT
	apt-get -qq update
	(cd "$work" && apt-get -qq download containerd runc containernetworking-plugins busybox-static)
	for package in "$work"/*.deb; do dpkg --extract "$package" "$work/deb"; done
	mv "$work/deb" deb
fi
