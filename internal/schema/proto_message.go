package schema

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
)

// protoMessage is the codec of one message type. Its JSON is Protobuf's standard mapping.
type protoMessage struct {
	descriptor protoreflect.MessageDescriptor
	types      protoTypes
}

func (m protoMessage) decode(data []byte) (text []byte, err error) {
	defer recoverProto(&err)
	scan := protoScan{types: m.types}
	if err := scan.message(m.descriptor, data, 0); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(m.descriptor)
	if err := (proto.UnmarshalOptions{Resolver: m.types}).Unmarshal(data, message); err != nil {
		return nil, err
	}
	text, err = protojson.MarshalOptions{Resolver: m.types, UseProtoNames: true, EmitDefaultValues: true}.Marshal(message)
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, errTooLarge
	}
	return compact(text) // protojson varies its spaces on purpose
}

func (m protoMessage) encode(text []byte) (data []byte, err error) {
	defer recoverProto(&err)
	message := dynamicpb.NewMessage(m.descriptor)
	if err := (protojson.UnmarshalOptions{Resolver: m.types, RecursionLimit: maxDepth}).Unmarshal(text, message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(message)
}

// recoverProto turns a panic into an error. protojson panics if a schema declares its own type
// under the name of a well-known one.
func recoverProto(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("invalid Protobuf types: %v", cause)
	}
}

// protoScan checks data before it is unmarshalled: two bytes can expand to a message with hundreds
// of fields, and the JSON would silently lack a field that the schema does not declare.
type protoScan struct {
	types protoTypes
	size  int // an estimate of the decoded size
}

// The estimated size of a message without its fields, and of a field without its name.
const messageCost, fieldCost = 64, 4

func (s *protoScan) message(d protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth >= maxDepth {
		return errTooDeep
	}
	s.size += messageCost
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		s.size += fieldCost + len(f.Name()) + enumNamesSize(f, []byte{0})
	}
	for rest := data; len(rest) > 0 && s.size <= maxBytes; {
		number, wire, n := protowire.ConsumeField(rest)
		if n < 0 {
			return errTruncated
		}
		field := d.Fields().ByNumber(number)
		if field == nil {
			extension, err := s.types.FindExtensionByNumber(d.FullName(), number)
			if err != nil {
				return fmt.Errorf("the data has field %d, which message %s does not declare", number, d.FullName())
			}
			field = extension.TypeDescriptor()
			s.size += len(field.FullName())
		}
		_, _, tag := protowire.ConsumeTag(rest)
		if err := s.field(field, wire, rest[tag:n], depth); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if s.size > maxBytes {
		return errTooLarge
	}
	var packed anypb.Any
	if d.FullName() != "google.protobuf.Any" || len(data) == 0 || proto.Unmarshal(data, &packed) != nil {
		return nil
	}
	inner, err := s.types.FindMessageByURL(packed.GetTypeUrl())
	if err != nil {
		return fmt.Errorf("an Any holds the type %.200q, which the schema does not import", packed.GetTypeUrl())
	}
	return s.message(inner.Descriptor(), packed.GetValue(), depth+1)
}

func (s *protoScan) field(f protoreflect.FieldDescriptor, wire protowire.Type, value []byte, depth int) error {
	switch want := wireType(f.Kind()); {
	case wire != want && wire == protowire.BytesType && f.IsList() && f.Message() == nil: // packed
		value, _ = protowire.ConsumeBytes(value)
		s.size += fieldCost*len(value) + enumNamesSize(f, value)
	case wire != want:
		return fmt.Errorf("the data of field %s is no %s", f.FullName(), f.Kind())
	case f.Kind() == protoreflect.MessageKind:
		value, _ = protowire.ConsumeBytes(value)
		return s.message(f.Message(), value, depth+1)
	case f.Kind() == protoreflect.GroupKind:
		value, _ = protowire.ConsumeGroup(f.Number(), value)
		return s.message(f.Message(), value, depth+1)
	default:
		s.size += fieldCost + len(value) + enumNamesSize(f, value)
	}
	return nil
}

// enumNamesSize is the length of the names that replace an enum field's numbers in JSON.
func enumNamesSize(f protoreflect.FieldDescriptor, varints []byte) (size int) {
	for f.Enum() != nil && size <= maxBytes {
		number, n := protowire.ConsumeVarint(varints)
		if n < 0 {
			break
		}
		if value := f.Enum().Values().ByNumber(protoreflect.EnumNumber(number)); value != nil {
			size += len(value.Name())
		}
		varints = varints[n:]
	}
	return size
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}
