// Command serde writes and reads records with either Go client. registry_test.go has the protocol.
// It is a module of its own, so that it can use a newer confluent-kafka-go than the other tests.
//
//	serde confluent|franz URL
//	serde descriptors FILE...   prints Protobuf files as a FileDescriptorSet
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

type job struct {
	Topic, Type, Schema    string
	ImportName, ImportText string
	Message                protoreflect.FullName
	Descriptors, Bytes     []byte
	Datum                  json.RawMessage
}

type client interface {
	write(job) ([]byte, error)
	read(job) (any, error)
}

// Order is the datum in Avro and JSON. Confluent's serializers derive their schemas from it.
type Order struct {
	ID    int               `avro:"id" json:"id"`
	To    Address           `avro:"to" json:"to"`
	Tags  map[string]string `avro:"tags" json:"tags"`
	Lines []Line            `avro:"lines" json:"lines"`
}

// Address is where an order goes.
type Address struct {
	City string `avro:"city" json:"city"`
}

// Line is an item of an order.
type Line struct {
	SKU   string `avro:"sku" json:"sku"`
	Count int    `avro:"count" json:"count"`
}

func main() {
	var err error
	switch os.Args[1] {
	case "confluent":
		err = serve(newConfluent)
	case "franz":
		err = serve(newFranz)
	default:
		err = printDescriptors(os.Args[2:])
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(open func(url string) (client, error)) error {
	jobs, results := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var j job
		if err := jobs.Decode(&j); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		c, err := open(os.Args[2])
		if err != nil {
			return err
		}
		var result any
		if j.Bytes == nil {
			result, err = c.write(j)
		} else {
			result, err = c.read(j)
		}
		if err != nil {
			return err
		}
		if err := results.Encode(result); err != nil {
			return err
		}
	}
}

// compile compiles the named Protobuf files. The sources are theirs and those of their imports.
func compile(sources map[string]string, names ...string) (linker.Files, error) {
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)}}
	return compiler.Compile(context.Background(), names...)
}

func printDescriptors(paths []string) error {
	sources, names := map[string]string{}, []string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name := filepath.Base(path)
		sources[name], names = string(text), append(names, name)
	}
	files, err := compile(sources, names...)
	if err != nil {
		return err
	}
	var set descriptorpb.FileDescriptorSet
	for _, file := range files {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	}
	encoded, err := proto.Marshal(&set)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(encoded)
	return err
}

// messageOf returns the job's message type, as generated code would have it.
func messageOf(j job) (protoreflect.MessageDescriptor, error) {
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(j.Descriptors, &set); err != nil {
		return nil, err
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		return nil, err
	}
	found, err := files.FindDescriptorByName(j.Message)
	if err != nil {
		return nil, err
	}
	return found.(protoreflect.MessageDescriptor), nil
}
