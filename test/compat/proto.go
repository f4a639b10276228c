package compat

import (
	"fmt"
	"go/constant"
	"go/types"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Descriptors returns the protobuf file descriptors in the generated code of the public
// packages. These, not the .proto files, are what the binary serves.
func (s *Source) Descriptors() ([]*descriptorpb.FileDescriptorProto, error) {
	var files []*descriptorpb.FileDescriptorProto
	for _, p := range s.public {
		for _, name := range p.Scope().Names() {
			raw, ok := p.Scope().Lookup(name).(*types.Const)
			if !ok || !strings.HasSuffix(name, "_rawDesc") {
				continue
			}
			file := new(descriptorpb.FileDescriptorProto)
			if err := proto.Unmarshal([]byte(constant.StringVal(raw.Val())), file); err != nil {
				return nil, fmt.Errorf("decode %s.%s: %w", p.Path(), name, err)
			}
			files = append(files, file)
		}
	}
	return files, nil
}

// ProtoFacts returns the procedures, message fields and enum values of files.
func ProtoFacts(files []*descriptorpb.FileDescriptorProto) Facts {
	facts := Facts{}
	var add func(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto)
	add = func(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) {
		for _, enum := range enums {
			for _, v := range enum.Value {
				facts.Add("enum value %s.%s.%s = %d", scope, enum.GetName(), v.GetName(), v.GetNumber())
			}
		}
		for _, message := range messages {
			name := scope + "." + message.GetName()
			for _, f := range message.Field {
				facts.Add("field %s.%s = %d, JSON name %s, %s %s%s",
					name, f.GetName(), f.GetNumber(), f.GetJsonName(), f.GetLabel(), f.GetType(), f.GetTypeName())
			}
			add(name, message.NestedType, message.EnumType)
		}
	}
	for _, file := range files {
		add(file.GetPackage(), file.MessageType, file.EnumType)
		for _, service := range file.Service {
			for _, m := range service.Method {
				facts.Add("procedure %s.%s/%s(%s) %s, client stream %t, server stream %t", file.GetPackage(), service.GetName(),
					m.GetName(), m.GetInputType(), m.GetOutputType(), m.GetClientStreaming(), m.GetServerStreaming())
			}
		}
	}
	return facts
}
