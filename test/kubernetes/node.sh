#!/usr/bin/env bash
# The first process in the namespaces that run.sh creates. It starts Kubernetes and runs its arguments
# as a command. When it exits, the kernel ends all other processes in the namespaces.
set -euo pipefail
if [ $$ != 1 ] || [ -z "${KUBE_STATE:-}" ]; then
	echo "node.sh: this changes mounts and the network; start it through run.sh" >&2
	exit 1
fi
here=$(dirname "$(realpath "$0")")
address=10.77.0.1 services=10.78.0.0/24 # the files in config/ repeat the address
export PATH=$KUBE_TOOLS/env/bin:$KUBE_TOOLS/deb/usr/bin:$KUBE_TOOLS/deb/usr/sbin:$PATH
export HOME=/var/lib/kubernetes KUBECONFIG=/var/lib/kubernetes/kubeconfig

# spawn COMMAND... starts a server.
spawn() { "$@" &>"/var/log/$1.log" & }

# await COMMAND... repeats a command until it succeeds, and shows its error after three minutes.
await() {
	local deadline=$((SECONDS + 180))
	while ((SECONDS < deadline)); do
		"$@" &>/dev/null && return
		sleep 1
	done
	"$@"
}

# cover FILE TEXT replaces a file in this mount namespace only.
cover() {
	local copy
	copy=$(mktemp -p /run)
	echo "$2" >"$copy"
	mount --bind "$copy" "$1"
}

isolate_files() {
	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	while IFS=: read -r _ controllers _; do
		[ -z "$controllers" ] || mount --mkdir -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}"
	done </proc/self/cgroup
	mount -t tmpfs tmpfs /run
	mount --bind "$KUBE_LOGS" /var/log
	mount --bind "$KUBE_STATE" /var/lib
	cover /etc/resolv.conf "nameserver $address"
	cover /etc/hosts "127.0.0.1 localhost node"
	# The kubelet would set these for the whole machine. With protectKernelDefaults it only reads them.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		cover "/proc/sys/${setting%=*}" "${setting#*=}"
	done
	mount --make-rshared / # with the pods only, because unshare has made all mounts private
}

create_network() {
	hostname node
	ip link set lo up
	ip link add cni0 address 02:00:00:00:00:01 up type bridge
	ip address add $address/24 dev cni0
	ip route add $services dev cni0
}

create_credentials() {
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >tokens
	openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=node \
		-addext "subjectAltName=IP:$address,IP:${services%.*}.1,DNS:kubernetes.default.svc" 2>/var/log/openssl.log
	kubectl config set-cluster test --server https://$address:6443 --certificate-authority cert.pem --embed-certs
	kubectl config set-credentials admin --token "$token"
	kubectl config set-context test --cluster test --user admin
	kubectl config use-context test
}

start_servers() {
	local oom_score # inherited, like the limit of open files, so that CAP_SYS_RESOURCE is not needed
	oom_score=$(cat /proc/self/oom_score_adj)
	printf 'oomScoreAdj: %s\nmaxOpenFiles: %s\n' "$oom_score" "$(ulimit -Hn)" >>kubelet.yaml
	ln -s "$KUBE_TOOLS/deb/usr/lib/cni" cni-plugins

	spawn etcd --data-dir etcd --unsafe-no-fsync
	spawn containerd --config containerd.toml
	spawn kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $address --advertise-address $address \
		--service-cluster-ip-range $services --tls-cert-file cert.pem --tls-private-key-file key.pem \
		--token-auth-file tokens --authorization-mode RBAC --service-account-issuer https://kubernetes.default.svc \
		--service-account-key-file key.pem --service-account-signing-key-file key.pem
	await kubectl get --raw /readyz
	spawn kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
		--root-ca-file cert.pem --service-account-private-key-file key.pem --flex-volume-plugin-dir "$HOME/volume-plugins"
	spawn kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
	spawn kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $address
	spawn kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --conntrack-max-per-core 0 --oom-score-adj "$oom_score"
	spawn coredns -conf Corefile
	await kubectl wait --for condition=Ready node/node
	await kubectl get serviceaccount default
}

# import_image PROGRAM CONFIG TAG... imports an image that holds only the program.
import_image() {
	tar -C "$(dirname "$1")" --dereference -cf layer.tar "$(basename "$1")"
	jq -n --argjson config "$2" --arg arch "$(dpkg --print-architecture)" --arg layer "sha256:$(sha256sum layer.tar | cut -c-64)" \
		'{architecture: $arch, os: "linux", config: $config, rootfs: {type: "layers", diff_ids: [$layer]}}' >image.json
	jq -n '[{Config: "image.json", RepoTags: $ARGS.positional, Layers: ["layer.tar"]}]' --args "${@:3}" >manifest.json
	tar -c --remove-files manifest.json image.json layer.tar | ctr --namespace k8s.io images import -
}

# Each volume serves one claim, once. Unlike host paths, local volumes honour fsGroup.
create_volumes() {
	for number in {1..60}; do
		mkdir -p "volumes/$number"
		sed "s/NUMBER/$number/" volume.yaml
	done | kubectl create -f -
}

# The kubelet deletes a pod's log with the pod. A hard link keeps it.
keep_pod_logs() {
	while sleep 1; do cp -rlfT /var/log/pods /var/log/all-pods || true; done
}

isolate_files
create_network
cp -r "$here/config" "$HOME"
(
	cd
	create_credentials
	start_servers
	import_image "$(find "$KUBE_TOOLS/deb" -path '*/bin/busybox')" '{"Entrypoint": ["/busybox", "sleep", "inf"]}' localhost/pause:1
	# The settings are those of deploy/Dockerfile.binary.
	import_image "$here/../../bin/raftsman" \
		'{"Entrypoint": ["/raftsman"], "Cmd": ["serve"], "User": "65532:65532", "Env": ["RAFTSMAN_DATA_DIR=/var/lib/raftsman"]}' \
		localhost/raftsman:{old,new}
	create_volumes
	spawn keep_pod_logs
) >/var/log/start.log
"$@"
