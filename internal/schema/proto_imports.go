package schema

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	// Clients never register google/type/*.proto. These packages add them to protoregistry.
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// confluentImports declare the types that Confluent's clients expect every registry to know.
var confluentImports = map[string]string{
	"confluent/type/decimal.proto":  confluentDecimal,
	"confluent/types/decimal.proto": confluentDecimal, // as Python names it
	"confluent/type/variant.proto":  `syntax = "proto3"; package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }`,
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}

const confluentDecimal = `syntax = "proto3"; package confluent.type;
	message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`

// protoImports resolves imports by path. It never reads a file.
type protoImports map[string]string

// FindFileByPath implements protocompile.Resolver.
func (p protoImports) FindFileByPath(path string) (protocompile.SearchResult, error) {
	// Google's own files go first: protojson relies on the fields of the well-known types.
	if strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/") && p[path] == "" {
		if file, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
			return protocompile.SearchResult{Desc: file}, nil
		}
	}
	text, ok := p[path]
	if !ok {
		if text, ok = confluentImports[path]; !ok {
			return protocompile.SearchResult{}, errors.New(path + " is not among the schema's registered references")
		}
	}
	// Some clients register a descriptor in base64, and some registries return it unchanged.
	if data, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := new(descriptorpb.FileDescriptorProto)
		err := proto.Unmarshal(data, file)
		file.Name = &path
		addJSONNames(file.GetMessageType())
		return protocompile.SearchResult{Proto: file}, cmp.Or(err, checkNames(file))
	}
	if strings.Count(text, "{")+strings.Count(text, "<") > maxBlocks {
		return protocompile.SearchResult{}, fmt.Errorf("%s has more than %d blocks", path, maxBlocks)
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), handler)
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	parsed, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	file := parsed.FileDescriptorProto()
	if err := checkNames(file); err != nil {
		return protocompile.SearchResult{}, err
	}
	restoreMaps(file.GetMessageType(), text)
	return protocompile.SearchResult{Proto: file}, walk.DescriptorProtos(file, restoreAliases)
}

// restoreAliases sets an enum's option allow_alias, which Karapace drops.
func restoreAliases(_ protoreflect.FullName, element proto.Message) error {
	if enum, ok := element.(*descriptorpb.EnumDescriptorProto); ok && enum.Options == nil {
		numbers := make(map[int32]bool)
		for _, value := range enum.GetValue() {
			numbers[value.GetNumber()] = true
		}
		if len(numbers) < len(enum.GetValue()) {
			enum.Options = &descriptorpb.EnumOptions{AllowAlias: proto.Bool(true)}
		}
	}
	return nil
}

// maxBlocks bounds the nesting of a file, for each level of which the parser allocates kilobytes.
const maxBlocks = 20_000

func checkNames(file *descriptorpb.FileDescriptorProto) error {
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, _ proto.Message) error {
		if len(name) > maxNameBytes {
			return errLongName
		}
		return nil
	})
}

var underscores = regexp.MustCompile(`_+.?`)

// addJSONNames sets the default JSON names, which generated code leaves out and the compiler needs.
func addJSONNames(messages []*descriptorpb.DescriptorProto) {
	capitalize := func(s string) string { return strings.ToUpper(strings.TrimLeft(s, "_")) }
	for _, m := range messages {
		for _, f := range m.GetField() {
			if f.JsonName == nil {
				f.JsonName = proto.String(underscores.ReplaceAllStringFunc(f.GetName(), capitalize))
			}
		}
		addJSONNames(m.GetNestedType())
	}
}
