package main

import connectrpc "connectrpc.com/connect"

var (
	kcatWrite = &way{name: "kcat -P", prepare: program{line: "kcat -P -b $BROKER -t $TOPIC -K | -l $DATA/lines"}.prepare}
	kcatRead  = reads("kcat -C", kcatWrite, program{line: "kcat -C -b $BROKER -t $TOPIC -e -q", perRecord: "\n"})

	avroWrite       = encodes("Avro", "event.avsc")
	protobufWrite   = encodes("Protobuf", "event.proto")
	jsonSchemaWrite = encodes("JSON Schema", "event.json")

	backupCreate = reads("backup create", kcatWrite, program{line: "raftsman backup create $SCRATCH/backup $TOPIC"})
)

// ways are the rows of the table. To time another feature, add it here.
var ways = []*way{
	writes("produce", program{line: "raftsman produce $TOPIC --key-separator | --file $DATA/lines"}),
	writes("produce --format json, from a file", program{line: "raftsman produce $TOPIC --format json --file $DATA/export"}),
	writes("produce --format json, from a pipe", program{line: "raftsman produce $TOPIC --format json", piped: "export"}),
	writes("produce --format json, an array with objects as values", program{line: "raftsman produce $TOPIC --format json --file $DATA/array"}),
	writes("produce --format json, kcat's output", program{line: "raftsman produce $TOPIC --format json --file $DATA/kcat"}),
	avroWrite,
	protobufWrite,
	jsonSchemaWrite,
	{name: "HTTP Produce, JSON", prepare: produceJSON},
	{name: "HTTP Produce, gRPC", prepare: produceGRPC},
	writes("Kafka gateway, kcat -P", program{line: "kcat -P -b $GATEWAY -t $TOPIC -K | -l $DATA/lines"}),
	{name: "backup restore", after: backupCreate, restores: true,
		prepare: program{line: "raftsman backup restore $SCRATCH/backup $SOURCE --rename $SOURCE=$TOPIC"}.prepare},

	consumes("consume", "", "\n"),
	consumes("consume --format json", "--format json", "\n"),
	consumes("consume --format yaml", "--format yaml", "---\n"),
	consumes("consume --format hex", "--format hex", "\n"),
	consumes("consume, a format with %", `--format %p,%o,%d,%k,%v\n`, "\n"),
	consumes("consume, a Go template", "--format {{.Offset}},{{.Key}},{{.Value}}", "\n"),
	filters("consume --value TEXT", "$RARE"),
	filters("consume --value /REGEXP/", `/"action":"(undo|$RARE)"/`),
	reads("consume --decode, Avro", avroWrite, program{line: "raftsman consume $TOPIC --decode", perRecord: `"action":`}),
	reads("consume --decode, Protobuf", protobufWrite, program{line: "raftsman consume $TOPIC --decode", perRecord: `"action":`}),
	reads("consume --decode, JSON Schema", jsonSchemaWrite, program{line: "raftsman consume $TOPIC --decode", perRecord: `"action":`}),
	{name: "HTTP Fetch, JSON", after: kcatWrite, prepare: fetchJSON(false)},
	{name: "HTTP Fetch, JSON with gzip", after: kcatWrite, prepare: fetchJSON(true)},
	{name: "HTTP Consume, JSON", after: kcatWrite, prepare: consumeJSON},
	{name: "HTTP Consume, gRPC", after: kcatWrite, prepare: consumeGRPC(connectrpc.WithAcceptCompression("gzip", nil, nil))},
	{name: "HTTP Consume, gRPC with gzip", after: kcatWrite, prepare: consumeGRPC()},
	{name: "console search, text", after: kcatWrite, prepare: searches(consoleSearch{Value: absentText})},
	{name: "console search, field", after: kcatWrite, prepare: searches(consoleSearch{Field: "price>1000"})},
	{name: "console export, JSON lines", after: kcatWrite, prepare: searches(consoleSearch{Export: "jsonl"})},
	{name: "console export, CSV", after: kcatWrite, prepare: searches(consoleSearch{Export: "csv"})},
	reads("Kafka gateway, kcat -C", kcatWrite, program{line: "kcat -C -b $GATEWAY -t $TOPIC -e -q", perRecord: "\n"}),
	backupCreate,
	reads("backup verify", backupCreate, program{line: "raftsman backup verify $SCRATCH/backup"}),
}

func writes(name string, p program) *way { return &way{name: name, prepare: p.prepare} }

func reads(name string, after *way, p program) *way {
	return &way{name: name, after: after, prepare: p.prepare}
}

func encodes(format, schemaFile string) *way {
	return writes("produce --value-schema, "+format, program{
		before: shellLine("raftsman schema register $TOPIC-value $DATA/" + schemaFile),
		line:   "raftsman produce $TOPIC --key-separator | --file $DATA/lines --value-schema $TOPIC-value",
	})
}

func consumes(name string, flags shellLine, perRecord string) *way {
	return reads(name, kcatWrite, program{line: "raftsman consume $TOPIC " + flags, perRecord: perRecord})
}

func filters(name string, pattern shellLine) *way {
	return reads(name, kcatWrite, program{line: "raftsman consume $TOPIC --value " + pattern, perRecord: "\n", filtered: true})
}
