#!/usr/bin/env bash
# Installs what the system tests need and starts a Docker daemon if none answers.
# Java, Maven, Python and Node.js must be on the PATH: see test/require.sh.
# Arguments name further Debian packages.
# Fails if something is missing: a skipped test proves nothing.
set -euo pipefail
fail() {
	echo "test-system: $*" >&2
	exit 1
}
docker_answers() { docker info >/dev/null 2>&1; }

# install_packages installs Debian packages without starting their services.
install_packages() (
	command -v apt-get >/dev/null || fail "missing $*, and there is no apt-get to install them with"
	if [ ! -e /usr/sbin/policy-rc.d ]; then
		trap 'rm -f /usr/sbin/policy-rc.d' EXIT
		printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
		chmod +x /usr/sbin/policy-rc.d
	fi
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null ||
		fail "could not install $*"
	if [[ " $* " = *" prometheus "* ]]; then
		systemctl disable prometheus >/dev/null 2>&1 || true # the tests start their own
	fi
)

# start_docker starts a daemon that outlives this script, and waits until it answers.
start_docker() {
	local log=/var/log/raftsman-test-dockerd.log
	if [ -d /run/systemd/system ] && systemctl start docker 2>/dev/null; then
		log="journalctl -u docker"
	else
		setsid --fork dockerd </dev/null >"$log" 2>&1
	fi
	local deadline=$((SECONDS + 60))
	until docker_answers; do
		[ "$SECONDS" -lt "$deadline" ] || fail "the Docker daemon did not answer within 60 s: see $log"
		sleep 0.2
	done
}

# fetch_clients fills the cache with the Kafka clients that Debian does not package. It works in the
# background, since Maven makes hundreds of requests in turn. The tests call the same scripts, which
# wait for it, and report what could not be fetched.
fetch_clients() (
	cd "$(dirname "$0")/../clients"
	setsid --fork nice sh -c 'java/jars.sh kafka; java/jars.sh flink; java/jars.sh client-3; ./modules.sh js; ./modules.sh python; ./modules.sh schemas' </dev/null >/dev/null 2>&1
)

[ "$(id -u)" = 0 ] || fail "must run as root: it installs packages and starts containers"
"$(dirname "$0")/../require.sh" javac mvn python3 node
missing=()
command -v kcat >/dev/null || missing+=(kcat)
command -v etcdctl >/dev/null || missing+=(etcd-client)
command -v shellcheck >/dev/null || missing+=(shellcheck)
command -v patch >/dev/null || missing+=(patch)
command -v jq >/dev/null || missing+=(jq)
command -v strace >/dev/null || missing+=(strace)
command -v ip >/dev/null || missing+=(iproute2)
command -v nft >/dev/null || missing+=(nftables)
command -v curl >/dev/null || missing+=(curl)
command -v mkfs.ext4 >/dev/null || missing+=(e2fsprogs)
command -v mkfs.xfs >/dev/null || missing+=(xfsprogs)
command -v fsfreeze >/dev/null || missing+=(util-linux)
command -v chromium-headless-shell >/dev/null || missing+=(chromium-headless-shell)
command -v rpm >/dev/null || missing+=(rpm)
command -v docker-compose >/dev/null || missing+=(docker-compose)
command -v gcc >/dev/null || missing+=(gcc libc6-dev)
{ command -v promtool && command -v prometheus; } >/dev/null || missing+=(prometheus)
if ! docker_answers; then
	# A docker on the PATH may be only a client.
	{ command -v docker && command -v dockerd; } >/dev/null || missing+=(docker.io)
	command -v iptables >/dev/null || missing+=(iptables)
fi
for package in systemd dbus procps python3-confluent-kafka python3-kafka python3-lz4 python3-snappy python3-zstandard rsyslog rsyslog-kafka "$@"; do
	dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q ' installed$' || missing+=("$package")
done
[ ${#missing[@]} = 0 ] || install_packages "${missing[@]}"
fetch_clients
docker_answers || start_docker
