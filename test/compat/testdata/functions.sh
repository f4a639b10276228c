# shellcheck shell=bash
# Functions for the cases in this directory.

# curl also reports the status and the content type, which the guard compares.
curl() {
	command curl --silent --show-error --write-out '%{stderr}\nHTTP status %{http_code} %{content_type}\n' "$@"
}

# http METHOD PATH [BODY [CURL-OPTION...]] calls node 1. A secured node sees the user admin.
http() {
	local to=("http://$RAFTSMAN_HTTP$2")
	if [ -d client ]; then
		to=(--cacert client/ca.pem --user "${LOGIN:-admin:$(sed -n "s/^sasl.password=//p" client/librdkafka.conf)}" "https://$RAFTSMAN_HTTP$2")
	fi
	curl --request "$1" --header 'Content-Type: application/json' "${to[@]}" ${3:+--data "$3"} "${@:4}"
}

# rpc SERVICE/METHOD MESSAGE
rpc() { http POST "/raftsman.v1.$1" "${@:2}"; }

# stream SERVICE/METHOD MESSAGE sends a message of under 256 bytes in Connect's envelope.
stream() {
	printf '\0\0\0\0%b%s' "\\x$(printf %02x "${#2}")" "$2" |
		curl --header 'Content-Type: application/connect+json' --data-binary @- "http://$RAFTSMAN_HTTP/raftsman.v1.$1"
}

# put KEY VALUE
put() { etcdctl put "/raftsman/default/$1" "$2"; }

# get KEY [FLAG...]
get() { etcdctl get --print-value-only "/raftsman/default/$1" "${@:2}"; }

# await FILTER COMMAND... polls a command that only reads, until a jq filter selects
# something from its output. It prints that, and returns the command's exit code.
await() {
	local code
	while true; do
		"${@:2}" >polled
		code=$?
		jq -cn "first(inputs | $1)" polled | grep . && return "$code"
		sleep 0.1
	done
}

# await_metrics NAME... waits until some node exports each raftsman_NAME.
await_metrics() {
	local name nodes
	mapfile -t nodes < <(get nodes/ --prefix | jq -r '"http://\(.http)/metrics"')
	for name; do
		until grep -qs "^# TYPE raftsman_$name " scraped; do
			echo "waiting for raftsman_$name" >&2
			sleep 0.5
			command curl --silent --show-error "${nodes[@]}" >scraped || return
		done
	done
}

# compressible prints the value for which the guard also compares the codec.
compressible() { printf '%0200d\n' 0; }

# produce BYTES [FLAG...] writes input with printf's escapes to the topic lines.
produce() { printf %b "$1" >input && raftsman produce lines "${@:2}" < <(cat input); }

# first_line COMMAND... prints a command's first line of output, and then terminates it.
first_line() {
	local line pid
	exec 3< <(exec "$@")
	pid=$!
	read -r line <&3 && echo "$line" && kill "$pid"
	cat <&3 >/dev/null
	wait "$pid"
}

# with_dev KAFKA HTTP ETCD COMMAND... runs a command against a raftsman dev on these addresses.
with_dev() {
	local pid
	exec 3< <(exec raftsman dev --nodes 1 --kafka-port "$(port "$1")" --http-port "$(port "$2")" --etcd-port "$(port "$3")")
	pid=$!
	read -r <&3 && RAFTSMAN_BROKERS=$1 RAFTSMAN_HTTP=$2 "${@:4}"
	kill "$pid"
	cat <&3 >/dev/null
	wait "$pid"
}

# write_back NAME VALUE saves a broker setting, changes it, and restores what it has read. It leaves the setting unset.
write_back() {
	local saved code
	saved=$(raftsman cluster config get "$1" -o json | jq -r '.[0].value') && raftsman cluster config set "$1=$2" || return
	raftsman cluster config set "$1=$saved"
	code=$?
	raftsman cluster config unset "$1" && return "$code"
}

# at_source COMMAND... runs a command against the mirrors' source.
at_source() { RAFTSMAN_BROKERS=$SOURCE_BROKERS RAFTSMAN_HTTP=$SOURCE_HTTP "$@"; }

# port HOST:PORT
port() { echo "${1##*:}"; }

newest_backup() { raftsman backup list backups -o json | grep -oE '[0-9]{8}T[0-9.]+Z' | sort | sed -n '$p'; }

first_shard() { raftsman shard list -o json | jq '.[0].shard'; }

# mergeable_shards gives the shards of two topics one preferred leader, and prints their numbers.
mergeable_shards() {
	local topic shard
	for topic in orders jobs; do
		shard=$(get "assignments/$topic/0" | jq .shard)
		raftsman shard move "$shard" --to 1,2,3 --id "move-$topic" >&2 && echo "$shard"
	done
}
