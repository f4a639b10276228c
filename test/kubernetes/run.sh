#!/usr/bin/env bash
# run.sh COMMAND... starts a one-node Kubernetes, runs the command on its node, and removes it again.
# The command finds kubectl, helm, and bin/raftsman as the images localhost/raftsman:old and :new.
#
# Kubernetes gets its own network without a route out, its own mounts and process ids, and cgroups
# below the caller's. KUBE_TOOLS and KUBE_LOGS are the directories for its programs and its logs.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
cache=$here/../../.cache/kubernetes

fail() {
	echo "run.sh: $1" >&2
	exit 1
}
[ $# -gt 0 ] || fail "name a command to run, such as bash"
[ "$(id -u)" = 0 ] || fail "the kubelet needs root"
[ -e /sys/fs/cgroup/memory/tasks ] || fail "this needs cgroup v1; boot with systemd.unified_cgroup_hierarchy=0"
[ -x "$here/../../bin/raftsman" ] || fail "bin/raftsman is missing; run 'make build'"

KUBE_TOOLS=$(realpath -m "${KUBE_TOOLS:-$cache/tools}")
KUBE_LOGS=$(realpath -m "${KUBE_LOGS:-$cache/logs/$(date +%Y%m%d-%H%M%S)}")
"$here/install.sh" "$KUBE_TOOLS"
mkdir -p "$KUBE_LOGS"
echo "The logs of Kubernetes and of all pods are in $KUBE_LOGS"

KUBE_STATE=$(mktemp -d)
export KUBE_TOOLS KUBE_LOGS KUBE_STATE
cgroups=()
clean_up() {
	for cgroup in "${cgroups[@]}"; do
		xargs -r kill -KILL <"$cgroup/cgroup.procs" 2>/dev/null || true # after an interrupt
		for _ in {1..30}; do # a cgroup is busy until its last process has ended
			find "$cgroup" -depth -type d -delete 2>/dev/null && break
			sleep 1
		done
	done
	rm -rf "$KUBE_STATE"
}
trap clean_up EXIT

while IFS=: read -r _ controllers path; do
	[ -n "$controllers" ] || continue
	parent=/sys/fs/cgroup/${controllers#name=}$path
	cgroup=$parent/raftsman-kubernetes-$$
	mkdir "$cgroup"
	cgroups+=("$cgroup")
	[ ! -e "$cgroup/cpu.shares" ] || echo 4096 >"$cgroup/cpu.shares" # by default, all pods together weigh as much as one process
	[ "$controllers" != cpuset ] || cp "$parent"/cpuset.{cpus,mems} "$cgroup"
done </proc/self/cgroup

(
	for cgroup in "${cgroups[@]}"; do echo "$BASHPID" >"$cgroup/cgroup.procs"; done
	exec setpriv --pdeathsig KILL unshare --mount --net --pid --uts --ipc --cgroup --mount-proc --kill-child "$here/node.sh" "$@"
)
