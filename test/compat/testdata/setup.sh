# shellcheck shell=bash
# Creates what the documented commands in $1 take for granted. $2 is the release's source.
set -e
script=$1
mentions() { [[ $script =~ $1 ]]; }

echo fail-with-body >.curlrc
echo secret-password >password.txt
echo secret-password >billing.txt
echo 'bootstrap.servers=127.0.0.1:9092' >client.properties
printf 'a:1\nb:2\n' >orders.txt
echo '{"id":7}' >orders.jsonl
echo '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}' >order.avsc
page=$(<"$2/docs/operations/apply.md")
page=${page#*\`\`\`yaml}
echo "${page%%\`\`\`*}" >cluster.yaml

if mentions 'orders|billing|backup|partition|shard|debug' && ! mentions 'topic create orders|topics/orders .\{'; then
	raftsman topic create orders payments --partitions 4
	seq -f 'customer-7:{"total":%g}' 990 1100 | raftsman produce orders --partition 0 --key-separator : --header trace-id=1
	if mentions billing; then
		raftsman group reset billing --to start --topic orders --execute
		raftsman group reset orders-billing --to start --topic orders --execute
	fi
fi
if mentions 'topic create orders' && mentions 'config set payments'; then
	raftsman topic create payments
fi
if mentions workers; then
	raftsman cluster config set group.share.min.heartbeat.interval.ms=100 group.share.heartbeat.interval.ms=100
fi
if mentions orders-workers; then
	raftsman topic create dlq.orders --config errors.deadletterqueue.group.enable=true
	raftsman group reset orders-workers --share --to start --topic orders --execute
	raftsman group config set orders-workers errors.deadletterqueue.topic.name=dlq.orders
fi
if mentions 'orders.jsonl --value-schema|consume orders --follow --offset'; then
	raftsman schema register orders-value order.avsc
fi
if mentions drain-2-5f3a3d49; then
	raftsman node undrain 2 --id drain-2-5f3a3d49
fi
if mentions 'mirror (create|status)'; then
	echo copied | raftsman produce orders-copied --brokers 127.0.0.1:19092 --http 127.0.0.1:18080 --profile-file /dev/null
fi
if mentions 'mirror set old'; then
	raftsman mirror create old --from 127.0.0.1:19092 --topics 'orders-*'
fi
