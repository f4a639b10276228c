package main

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// franz uses franz-go's registry client and record header. It leaves the formats to other libraries.
type franz struct {
	registry *sr.Client
	header   sr.ConfluentHeader
}

// mainFile is the name of a record's own schema among those that it imports.
const mainFile = "main"

func newFranz(url string) (client, error) {
	registry, err := sr.NewClient(sr.URLs(url))
	return &franz{registry: registry}, err
}

func (f *franz) write(j job) ([]byte, error) {
	schema := sr.Schema{Schema: j.Schema}
	if err := schema.Type.UnmarshalText([]byte(j.Type)); err != nil {
		return nil, err
	}
	sources := map[string]string{mainFile: j.Schema}
	if j.ImportName != "" {
		imported, err := f.registry.CreateSchema(context.Background(), j.ImportName, sr.Schema{Type: schema.Type, Schema: j.ImportText})
		if err != nil {
			return nil, err
		}
		schema.References = []sr.SchemaReference{{Name: j.ImportName, Subject: imported.Subject, Version: imported.Version}}
		sources[j.ImportName] = j.ImportText
	}
	registered, err := f.registry.CreateSchema(context.Background(), j.Topic+"-value", schema)
	if err != nil {
		return nil, err
	}
	var index []int
	body := []byte(j.Datum)
	switch schema.Type {
	case sr.TypeAvro:
		body, err = encodeAvro(sources, j.Datum)
	case sr.TypeProtobuf:
		index, body, err = encodeProtobuf(j)
	}
	if err != nil {
		return nil, err
	}
	header, err := f.header.AppendEncode(nil, registered.ID, index)
	return append(header, body...), err
}

func (f *franz) read(j job) (any, error) {
	id, body, err := f.header.DecodeID(j.Bytes)
	if err != nil {
		return nil, err
	}
	schema, err := f.registry.SchemaByID(context.Background(), id)
	if err != nil {
		return nil, err
	}
	sources := map[string]string{mainFile: schema.Schema}
	for _, reference := range schema.References {
		imported, err := f.registry.SchemaByVersion(context.Background(), reference.Subject, reference.Version)
		if err != nil {
			return nil, err
		}
		sources[reference.Name] = imported.Schema.Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		return decodeAvro(sources, body)
	case sr.TypeProtobuf:
		index, body, err := f.header.DecodeIndex(body, 0)
		if err != nil {
			return nil, err
		}
		return decodeProtobuf(sources, index, body)
	}
	return decodeJSON(sources, body)
}

func parseAvro(sources map[string]string) (avro.Schema, error) {
	var named avro.SchemaCache
	for name, text := range sources {
		if name == mainFile {
			continue
		}
		if _, err := avro.ParseWithCache(text, "", &named); err != nil {
			return nil, err
		}
	}
	return avro.ParseWithCache(sources[mainFile], "", &named)
}

func encodeAvro(sources map[string]string, datum []byte) ([]byte, error) {
	schema, err := parseAvro(sources)
	if err != nil {
		return nil, err
	}
	var order Order
	if err := json.Unmarshal(datum, &order); err != nil {
		return nil, err
	}
	return avro.Marshal(schema, order)
}

func decodeAvro(sources map[string]string, body []byte) (any, error) {
	schema, err := parseAvro(sources)
	if err != nil {
		return nil, err
	}
	var datum any
	err = avro.Unmarshal(schema, body, &datum)
	return datum, err
}

func encodeProtobuf(j job) (index []int, body []byte, err error) {
	descriptor, err := messageOf(j)
	if err != nil {
		return nil, nil, err
	}
	for d := protoreflect.Descriptor(descriptor); d.Parent() != nil; d = d.Parent() {
		index = slices.Insert(index, 0, d.Index())
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := protojson.Unmarshal(j.Datum, message); err != nil {
		return nil, nil, err
	}
	body, err = proto.Marshal(message)
	return index, body, err
}

func decodeProtobuf(sources map[string]string, index []int, body []byte) (any, error) {
	files, err := compile(sources, mainFile)
	if err != nil {
		return nil, err
	}
	descriptor := files[0].Messages().Get(index[0])
	for _, i := range index[1:] {
		descriptor = descriptor.Messages().Get(i)
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := proto.Unmarshal(body, message); err != nil {
		return nil, err
	}
	text, err := protojson.Marshal(message)
	return json.RawMessage(text), err
}

func decodeJSON(sources map[string]string, body []byte) (any, error) {
	compiler := jsonschema.NewCompiler()
	for name, text := range sources {
		document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			return nil, err
		}
		if err := compiler.AddResource(name, document); err != nil {
			return nil, err
		}
	}
	schema, err := compiler.Compile(mainFile)
	if err != nil {
		return nil, err
	}
	var datum any
	if err := json.Unmarshal(body, &datum); err != nil {
		return nil, err
	}
	return datum, schema.Validate(datum)
}
