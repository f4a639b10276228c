package schema

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// restoreMaps marks the entry types of map fields in a file with this text. A registry that turns a
// client's descriptor into text writes a map as a repeated message: either with
// "option map_entry = true", which the compiler refuses, or, like Karapace, without any mark.
func restoreMaps(messages []*descriptorpb.DescriptorProto, text string) (changed bool) {
	for _, parent := range messages {
		for _, m := range parent.GetNestedType() {
			if hasMapOption(m) || isKeyAndValue(m) && hasMapField(parent, m.GetName(), text) {
				m.Options, changed = &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)}, true
			}
		}
		changed = restoreMaps(parent.GetNestedType(), text) || changed
	}
	return changed
}

func hasMapOption(m *descriptorpb.DescriptorProto) bool {
	for _, option := range m.GetOptions().GetUninterpretedOption() {
		if option.GetName()[0].GetNamePart() == "map_entry" {
			return option.GetIdentifierValue() == "true"
		}
	}
	return false
}

func isKeyAndValue(m *descriptorpb.DescriptorProto) bool {
	if len(m.GetField()) != 2 || len(m.GetNestedType())+len(m.GetEnumType())+len(m.GetOneofDecl()) > 0 {
		return false
	}
	for i, name := range []string{"key", "value"} {
		f := m.GetField()[i]
		if f.GetName() != name || int(f.GetNumber()) != i+1 || f.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL {
			return false
		}
	}
	switch key := m.GetField()[0]; key.GetType() {
	case descriptorpb.FieldDescriptorProto_TYPE_DOUBLE, descriptorpb.FieldDescriptorProto_TYPE_FLOAT, descriptorpb.FieldDescriptorProto_TYPE_BYTES:
		return false
	default:
		return key.GetTypeName() == ""
	}
}

// hasMapField reports whether the entry type's only use is a field as protoc generates it:
// repeated .package.Parent.UserTagsEntry user_tags.
func hasMapField(parent *descriptorpb.DescriptorProto, entry, text string) bool {
	for _, f := range parent.GetField() {
		name, typeName := f.GetJsonName()+"Entry", f.GetTypeName()
		if f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED && strings.ToUpper(name[:1])+name[1:] == entry {
			return strings.HasPrefix(typeName, ".") && strings.HasSuffix(typeName, "."+parent.GetName()+"."+entry) && strings.Count(text, typeName+" ") == 1
		}
	}
	return false
}
