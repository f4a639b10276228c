#!/usr/bin/env bash
# Copies the data of workers that have anonymous volumes into the volume `workers` of
# docker-compose.yml. It removes the workers' containers, and changes none of the old volumes.
# It looks at the VOLUMEs, by default at all anonymous ones that no container uses, and copies
# those that hold a node of this project's cluster. It can be repeated.
#
#   copy-volumes.sh [VOLUME...]
set -euo pipefail
cd "$(dirname "$0")/.."
compose=(docker-compose)
command -v docker-compose >/dev/null || compose=(docker compose)
fail() {
	echo "copy-volumes.sh: $*" >&2
	exit 1
}
# field NAME prints a field of the JSON on standard input.
field() { sed -n "s/.*\"$1\": *\"\{0,1\}\([^\",}]*\).*/\1/p"; }

shared=/var/lib/raftsman
work=$(mktemp -d)
reader=""
close_reader() {
	[ -z "$reader" ] || docker rm -v "$reader" >/dev/null
	reader=""
}
trap 'close_reader; rm -rf "$work"' EXIT
# open_reader VOLUME PATH makes a container that never runs, for docker cp.
open_reader() { reader=$(docker create --network none -v "$1:$2:ro" "$image"); }
# mark TEXT writes the file that keeps workers from starting unless it is empty.
mark() {
	printf %s "$1" >"$work/copying"
	docker cp "$work/copying" "$worker:$shared/copying"
	sync
}

"${compose[@]}" stop worker
"${compose[@]}" up -d --no-recreate etcd-1 etcd-2 etcd-3
deadline=$((SECONDS + 60))
until meta=$("${compose[@]}" exec -T etcd-1 etcdctl get /raftsman/default/meta --print-value-only 2>"$work/error"); do
	[ "$SECONDS" -lt "$deadline" ] || fail "etcd does not respond: $(<"$work/error")"
	sleep 1
done
cluster=$(field cluster_id <<<"$meta")
[ -n "$cluster" ] || fail "this project's etcd holds no cluster: if yours has another name, set COMPOSE_PROJECT_NAME"

# A container that Compose recreates may keep its anonymous volume, so make a new one.
"${compose[@]}" rm -f worker
"${compose[@]}" up --no-start --no-deps --scale worker=1 worker
worker=$("${compose[@]}" ps -aq worker)
image=$(docker inspect -f '{{.Image}}' "$worker")

candidates=$*
[ $# -gt 0 ] || candidates=$(docker volume ls -qf dangling=true | sed -n '/^[0-9a-f]\{64\}$/p')
volumes=() # by node id
for volume in $candidates; do
	docker volume inspect "$volume" >/dev/null
	open_reader "$volume" /old
	identity=$(docker cp "$reader:/old/identity.json" - 2>/dev/null | tar -xOf - 2>/dev/null) || true
	close_reader
	[ "$(field cluster_id <<<"$identity")" = "$cluster" ] || continue
	node=$(field node <<<"$identity")
	[ -z "${volumes[node]:-}" ] || fail "${volumes[node]} and $volume both hold node $node: name the volumes to copy"
	volumes[node]=$volume
done
[ ${#volumes[@]} -gt 0 ] || fail "no unused volume holds a node of cluster $cluster: remove the containers that use them, without -v"

mark "deploy/copy-volumes.sh has not finished"
for node in "${!volumes[@]}"; do
	if docker cp "$worker:$shared/node-$node.lock" - >/dev/null 2>&1; then
		echo "node $node already runs from the volume workers"
		continue
	fi
	open_reader "${volumes[node]}" "/node-$node"
	docker cp "$reader:/node-$node" - | docker cp - "$worker:$shared"
	close_reader
	echo "copied node $node"
done
sync
mark ""
cat <<END
The volume workers holds ${#volumes[@]} nodes. Put WORKERS=${#volumes[@]} into .env, and run:
  ${compose[*]} up -d
When the cluster is healthy, delete the old volumes:
  docker volume rm ${volumes[*]}
END
