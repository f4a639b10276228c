package schema

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func randomProtoFile(d dice) string {
	syntax := pick(d, "proto2", "proto3", "proto3")
	text := fmt.Sprintf("syntax = %q; enum E { A = 0; %s }", syntax, pick(d, "", "B = 1;", "B = 1; C = -2;"))
	for _, name := range []string{"M", "N"} {
		var plain, members string
		for number := 1; number <= 3; number++ {
			d := d.fork()
			kind := pick(d, "int32", "int64", "uint32", "uint64", "sint32", "sint64", "bool", "E", "E", "fixed32", "sfixed32",
				"fixed64", "float", "double", "string", "bytes", "M", "N")
			field := fmt.Sprintf("%s f%d = %d;", kind, number, number)
			switch label := pick(d, "absent", "oneof", "oneof", "map", "repeated", "optional", "other", "other"); {
			case label == "oneof":
				members += field
			case label == "map":
				plain += fmt.Sprintf("map<%s, %s> f%d = %d;", pick(d, "int32", "int64", "string"), kind, number, number)
			case label == "other" && syntax == "proto3":
				plain += field
			case label == "other" && kind != "M" && kind != "N":
				plain += "required " + field
			case label != "absent":
				plain += strings.Replace(label, "other", "optional", 1) + " " + field
			}
		}
		if members != "" {
			plain += "oneof o {" + members + "}"
		}
		text += " message " + name + " {" + plain + "}"
	}
	return text
}

func randomProtoValue(d dice, f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	n := pick[int64](d, 0, 1, 2, -1, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64)
	switch f.Default().Interface().(type) {
	case bool:
		return protoreflect.ValueOf(n != 0)
	case int32:
		return protoreflect.ValueOf(int32(n))
	case int64:
		return protoreflect.ValueOf(n)
	case uint32:
		return protoreflect.ValueOf(uint32(n))
	case uint64:
		return protoreflect.ValueOf(uint64(n))
	case float32:
		return protoreflect.ValueOf(float32(n))
	case float64:
		return protoreflect.ValueOf(float64(n) / 3)
	case string:
		return protoreflect.ValueOf(pick(d, "", "é"))
	case []byte:
		return protoreflect.ValueOf(pick(d, []byte{}, []byte{0xff}))
	case protoreflect.EnumNumber:
		if f.Enum().IsClosed() {
			return protoreflect.ValueOf(pick(d, listOf(f.Enum().Values())...).Number())
		}
		return protoreflect.ValueOf(protoreflect.EnumNumber(n))
	}
	return protoreflect.ValueOf(randomMessage(d, f.Message(), depth-1))
}

func randomMessage(d dice, descriptor protoreflect.MessageDescriptor, depth int) *dynamicpb.Message {
	m := dynamicpb.NewMessage(descriptor)
	for _, f := range listOf(descriptor.Fields()) {
		switch {
		case f.Cardinality() != protoreflect.Required && (depth == 0 || d.roll(4) == 0):
		case f.IsMap():
			m.Mutable(f).Map().Set(randomProtoValue(d, f.MapKey(), depth).MapKey(), randomProtoValue(d, f.MapValue(), depth))
		case f.IsList():
			for range 2 {
				m.Mutable(f).List().Append(randomProtoValue(d, elementOf{f}, depth))
			}
		default:
			m.Set(f, randomProtoValue(d, f, depth))
		}
	}
	return m
}

// elementOf gives a repeated field the default of one of its elements.
type elementOf struct{ protoreflect.FieldDescriptor }

func (e elementOf) Default() protoreflect.Value {
	return dynamicpb.NewMessage(e.ContainingMessage()).NewField(e.FieldDescriptor).List().NewElement()
}

// protoValues lists the values of the fields that other also has, in a form that does not depend on their types.
func protoValues(m protoreflect.Message, other protoreflect.MessageDescriptor) (values []string) {
	for f, v := range m.Range {
		peer := other.Fields().ByNumber(f.Number())
		if peer == nil {
			continue
		}
		add := func(path string, f, peer protoreflect.FieldDescriptor, v protoreflect.Value) {
			switch content := v.Interface().(type) {
			case protoreflect.Message:
				values = append(values, path)
				for _, inner := range protoValues(content, peer.Message()) {
					values = append(values, path+"."+inner)
				}
			case protoreflect.EnumNumber:
				// Go keeps a number that a closed enum lacks, but other languages drop it.
				if !f.Enum().IsClosed() || f.Enum().Values().ByNumber(content) != nil {
					values = append(values, fmt.Sprint(path, "=", content))
				}
			case []byte:
				values = append(values, path+"="+string(content))
			default:
				values = append(values, path+"="+strings.NewReplacer("true", "1", "false", "0").Replace(fmt.Sprint(content)))
			}
		}
		switch {
		case f.IsMap():
			for key, item := range v.Map().Range {
				add(fmt.Sprint(f.Number(), "[", key, "]"), f.MapValue(), peer.MapValue(), item)
			}
		case f.IsList():
			for i, item := range listOf(v.List()) {
				add(fmt.Sprint(f.Number(), "[", i, "]"), f, peer, item)
			}
		default:
			add(fmt.Sprint(f.Number(), "[", 0, "]"), f, peer, v)
		}
	}
	// A field without presence does not tell a zero from no value.
	values = slices.DeleteFunc(values, func(s string) bool { return strings.HasSuffix(s, "=0") || strings.HasSuffix(s, "=") })
	return slices.Sorted(slices.Values(values))
}

func TestCompatibleProtobufReadersKeepAllValues(t *testing.T) {
	seed, pairs := testseed.Range(t, 500)
	d := newDice(seed)
	var accepted, refused, values int
	for range pairs {
		a, b := similar(d.Uint64(), randomProtoFile)
		pair := []*Definition{parsed(t, Protobuf, a), parsed(t, Protobuf, b)}
		for i, reader := range pair {
			writer := pair[1-i]
			if len(reader.Conflicts(t.Context(), writer)) > 0 {
				refused++
				continue
			}
			accepted++
			for j := range 20 {
				written := randomMessage(d, writer.proto.file.Messages().Get(j%2), 2)
				read := dynamicpb.NewMessage(reader.proto.file.Messages().Get(j % 2))
				err := proto.Unmarshal(must(proto.Marshal(written)), read)
				want, got := protoValues(written, read.Descriptor()), protoValues(read, written.Descriptor())
				if values += len(want); err != nil || !slices.Equal(got, want) {
					t.Fatalf("reader %s\nwriter %s\nwere called compatible, but %q became %q, %v", reader.Text(), writer.Text(), want, got, err)
				}
			}
		}
		if printed := parsed(t, Protobuf, pair[0].Serialized()); string(printed.Normal()) != string(pair[0].Normal()) {
			t.Fatalf("%s became %s", a, printed.Text())
		}
	}
	t.Logf("%d changes were accepted and %d refused; %d values were read", accepted, refused, values)
	if min(accepted, refused) < pairs/4 || values < 10*accepted {
		t.Error("the generated changes test too little")
	}
}
