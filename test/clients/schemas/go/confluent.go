package main

import (
	"encoding/json"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// confluent uses the serializers of confluent-kafka-go.
type confluent struct{ registry schemaregistry.Client }

func newConfluent(url string) (client, error) {
	registry, err := schemaregistry.NewClient(schemaregistry.NewConfig(url))
	return confluent{registry}, err
}

func (c confluent) write(j job) ([]byte, error) {
	if j.Type == "PROTOBUF" {
		return c.writeProtobuf(j)
	}
	var order Order
	if err := json.Unmarshal(j.Datum, &order); err != nil {
		return nil, err
	}
	avroConfig, jsonConfig := avrov2.NewSerializerConfig(), jsonschema.NewSerializerConfig()
	if j.ImportName != "" { // a derived schema has no references
		if err := c.register(j); err != nil {
			return nil, err
		}
		avroConfig.AutoRegisterSchemas, avroConfig.UseLatestVersion = false, true
		jsonConfig.AutoRegisterSchemas, jsonConfig.UseLatestVersion = false, true
	}
	var serializer serde.Serializer
	var err error
	if j.Type == "AVRO" {
		serializer, err = avrov2.NewSerializer(c.registry, serde.ValueSerde, avroConfig)
	} else {
		serializer, err = jsonschema.NewSerializer(c.registry, serde.ValueSerde, jsonConfig)
	}
	if err != nil {
		return nil, err
	}
	return serializer.Serialize(j.Topic, &order)
}

func (c confluent) register(j job) error {
	imported := schemaregistry.SchemaInfo{SchemaType: j.Type, Schema: j.ImportText}
	if _, err := c.registry.Register(j.ImportName, imported, false); err != nil {
		return err
	}
	version, err := c.registry.GetVersion(j.ImportName, imported, false)
	if err != nil {
		return err
	}
	references := []schemaregistry.Reference{{Name: j.ImportName, Subject: j.ImportName, Version: version}}
	_, err = c.registry.Register(j.Topic+"-value", schemaregistry.SchemaInfo{SchemaType: j.Type, Schema: j.Schema, References: references}, false)
	return err
}

func (c confluent) writeProtobuf(j job) ([]byte, error) {
	descriptor, err := messageOf(j)
	if err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := protojson.Unmarshal(j.Datum, message); err != nil {
		return nil, err
	}
	serializer, err := protobuf.NewSerializer(c.registry, serde.ValueSerde, protobuf.NewSerializerConfig())
	if err != nil {
		return nil, err
	}
	return serializer.Serialize(j.Topic, message)
}

func (c confluent) read(j job) (any, error) {
	var deserializer serde.Deserializer
	var err error
	switch j.Type {
	case "PROTOBUF":
		return c.readProtobuf(j)
	case "AVRO":
		deserializer, err = avrov2.NewDeserializer(c.registry, serde.ValueSerde, avrov2.NewDeserializerConfig())
	default:
		deserializer, err = jsonschema.NewDeserializer(c.registry, serde.ValueSerde, jsonschema.NewDeserializerConfig())
	}
	if err != nil {
		return nil, err
	}
	var datum map[string]any
	err = deserializer.DeserializeInto(j.Topic, j.Bytes, &datum)
	return datum, err
}

func (c confluent) readProtobuf(j job) (any, error) {
	descriptor, err := messageOf(j)
	if err != nil {
		return nil, err
	}
	deserializer, err := protobuf.NewDeserializer(c.registry, serde.ValueSerde, protobuf.NewDeserializerConfig())
	if err != nil {
		return nil, err
	}
	if err := deserializer.ProtoRegistry.RegisterMessage(dynamicpb.NewMessageType(descriptor)); err != nil {
		return nil, err
	}
	message, err := deserializer.Deserialize(j.Topic, j.Bytes)
	if err != nil {
		return nil, err
	}
	text, err := protojson.Marshal(message.(proto.Message))
	return json.RawMessage(text), err
}
