package schema

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoFile is a Protobuf schema.
type protoFile struct {
	messages protoreflect.MessageDescriptors
	types    protoTypes
}

// protoTypes are what an Any or an extension may hold: the types of a schema and its imports.
type protoTypes struct{ *dynamicpb.Types }

// FindMessageByURL also finds Google's types that the schema does not import.
func (t protoTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	found, err := t.Types.FindMessageByURL(url)
	if err != nil && strings.HasPrefix(url[strings.LastIndex(url, "/")+1:], "google.") {
		return protoregistry.GlobalTypes.FindMessageByURL(url)
	}
	return found, err
}

func parseProto(ctx context.Context, text string, refs []reference) (_ *protoFile, err error) {
	defer recoverProto(&err)
	const root = "(schema)"
	imports := make(protoImports)
	for _, ref := range refs {
		imports[ref.name] = ref.text
	}
	imports[root] = text
	file, files, err := linkProto(ctx, root, imports)
	if err != nil {
		return nil, err
	}
	return &protoFile{file.Messages(), protoTypes{dynamicpb.NewTypes(files)}}, nil
}

// linkProto returns a file, and a registry that holds it and all that it imports.
func linkProto(ctx context.Context, root string, imports protocompile.Resolver) (protoreflect.FileDescriptor, *protoregistry.Files, error) {
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(imports), MaxParallelism: 1}
	linked, err := compiler.Compile(ctx, root)
	if err != nil {
		return nil, nil, err
	}
	// protodesc validates the files, which the resolver may have parsed leniently.
	var set descriptorpb.FileDescriptorSet
	seen := make(map[string]bool)
	for queue := []protoreflect.FileDescriptor{linked[0]}; len(queue) > 0; queue = queue[1:] {
		if file := queue[0]; !seen[file.Path()] {
			seen[file.Path()], set.File = true, append(set.File, protoutil.ProtoFromFileDescriptor(file))
			for i := range file.Imports().Len() {
				queue = append(queue, file.Imports().Get(i).FileDescriptor)
			}
		}
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		return nil, nil, err
	}
	file, err := files.FindFileByPath(root)
	return file, files, err
}

var errNoMessage = errors.New("the message indexes name no message of the schema")

// messageAt reads message indexes, and returns the data behind them.
func (f *protoFile) messageAt(data []byte) (protoMessage, []byte, error) {
	next := func() int64 {
		v, n := binary.Varint(data)
		if n <= 0 {
			return -1
		}
		data = data[n:]
		return v
	}
	m, list, count := protoMessage{types: f.types}, f.messages, next()
	for range max(count, 1) {
		index := count
		if count > 0 {
			index = next()
		}
		if m.descriptor = messageByIndex(list, index); m.descriptor == nil {
			return m, nil, errNoMessage
		}
		list = m.descriptor.Messages()
	}
	return m, data, nil
}

// messageByIndex counts the entry types of map fields, as clients with generated code do. An index
// that then names an entry type comes from a client that does not count them.
func messageByIndex(list protoreflect.MessageDescriptors, index int64) protoreflect.MessageDescriptor {
	if index < 0 || index >= int64(list.Len()) {
		return nil
	}
	if m := list.Get(int(index)); !m.IsMapEntry() {
		return m
	}
	if messages := declared(list); index < int64(len(messages)) {
		return messages[index]
	}
	return nil
}

// declared leaves out the entry types of map fields.
func declared(list protoreflect.MessageDescriptors) (messages []protoreflect.MessageDescriptor) {
	for i := range list.Len() {
		if m := list.Get(i); !m.IsMapEntry() {
			messages = append(messages, m)
		}
	}
	return messages
}

// messageNamed takes a full name, an unambiguous end of one, or "" for the first message.
func (f *protoFile) messageNamed(name string) (protoMessage, error) {
	var names []string
	var matches []protoreflect.MessageDescriptor
	for queue := declared(f.messages); len(queue) > 0; queue = queue[1:] {
		m := queue[0]
		full := string(m.FullName())
		if name == "" || full == strings.TrimPrefix(name, ".") {
			return protoMessage{m, f.types}, nil
		}
		if strings.HasSuffix(full, "."+name) {
			matches = append(matches, m)
		}
		names, queue = append(names, full), append(queue, declared(m.Messages())...)
	}
	if len(matches) != 1 {
		return protoMessage{}, fmt.Errorf("message %q: use one of %.500s", name, strings.Join(names, ", "))
	}
	return protoMessage{matches[0], f.types}, nil
}

func (m protoMessage) appendIndexes(out []byte) []byte {
	var path []int
	for d, ok := m.descriptor, true; ok; d, ok = d.Parent().(protoreflect.MessageDescriptor) {
		path = append(path, d.Index())
	}
	if slices.Equal(path, []int{0}) {
		return append(out, 0)
	}
	out = binary.AppendVarint(out, int64(len(path)))
	for _, index := range slices.Backward(path) {
		out = binary.AppendVarint(out, int64(index))
	}
	return out
}
