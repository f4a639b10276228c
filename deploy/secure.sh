#!/usr/bin/env bash
# Starts docker-compose.secure.yml, waits until it serves, and writes the administrator's client
# settings to CLIENT_DIR (default: secure-client in the repository). With arguments, such as
# `ps` or `down -v`, it runs only that command of Compose.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
compose=(docker-compose)
command -v docker-compose >/dev/null || compose=(docker compose)
project=${COMPOSE_PROJECT_NAME:-raftsman-secure}
compose+=(-p "$project" -f "$root/docker-compose.secure.yml")
case ${1:-} in
"") ;;
down | stop | kill | rm | ps | logs) exec "${compose[@]}" --profile five "$@" ;;
*) exec "${compose[@]}" "$@" ;;
esac

"${compose[@]}" up -d
gateway=$("${compose[@]}" ps -q gateway)

# The optional nodes run whenever their volumes hold data, so that no start leaves records out.
image=$(docker inspect -f '{{.Image}}' "$gateway")
for node in node-4 node-5; do
	docker volume inspect "${project}_$node" >/dev/null 2>&1 || continue
	reader=$(docker create --network none -v "${project}_$node:/data:ro" "$image")
	identity=$(docker cp "$reader:/data/identity.json" - 2>/dev/null | wc -c) || true
	docker rm -v "$reader" >/dev/null
	[ "$identity" -eq 0 ] || "${compose[@]}" up -d --no-deps "$node"
done

deadline=$((SECONDS + 120))
until docker exec "$gateway" /raftsman healthcheck >/dev/null 2>&1; do
	if [ "$SECONDS" -ge "$deadline" ]; then
		echo "secure.sh: the gateway is not ready after 120 s: see $0 logs" >&2
		exit 1
	fi
	sleep 0.5
done

umask 077
dir=${CLIENT_DIR:-$root/secure-client}
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
inside=/var/lib/raftsman-client
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
docker cp "$("${compose[@]}" ps -q node-1):$inside/." "$copy"
rm -f "$copy/join-token" "$copy/join-secret"
[ -n "${CLIENT_DIR:-}" ] || echo '*' >"$dir/.gitignore"

# The settings name only node-1, and the container's paths. Kafka clients get the gateway. Commands
# get all nodes, because a gateway does not pass on those of `raftsman security`.
net=${SUBNET:-172.29.92}
for file in "$copy"/*; do
	text=$(<"$file")
	text=${text//"$net.11:9092"/"127.0.0.1:${KAFKA_PORT:-9092}"}
	text=${text//"- $net.11:8080"/"$net.11:8080,$net.12:8080,$net.13:8080"}
	printf '%s\n' "${text//"$inside"/"$dir"}" >"$dir/${file##*/}"
done
printf 'The cluster is secured. To use it:\n  export RAFTSMAN_PROFILE_FILE=%q\n  kcat -F %q -L\n' "$dir/profile.yaml" "$dir/librdkafka.conf"
