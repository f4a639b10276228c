package rpc

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/klauspost/compress/gzip"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/base/textio"
)

// maxElements bounds the objects of a request: each takes much more memory than the
// two or three bytes that it may have on the wire.
const maxElements = 100_000

var errElements = fmt.Errorf("the request has more than %d objects; send fewer records at once", maxElements)

// codecs are connect's own with a bound.
func codecs() []connect.HandlerOption {
	return []connect.HandlerOption{
		connect.WithCodec(protoCodec{}), connect.WithCodec(jsonCodec{"json"}), connect.WithCodec(jsonCodec{"json; charset=utf-8"}),
	}
}

// fastGzip replaces connect's gzip, whose level costs more than all the rest of a call. Most HTTP clients ask for gzip.
func fastGzip() connect.HandlerOption {
	return connect.WithCompression("gzip",
		func() connect.Decompressor { return new(gzip.Reader) },
		func() connect.Compressor {
			w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // only a level can be wrong
			return w
		})
}

var errNotProto = errors.New("BUG: not a protobuf message")

type protoCodec struct{}

// Name implements connect.Codec.
func (protoCodec) Name() string { return "proto" }

// IsBinary says how GET requests have messages.
func (protoCodec) IsBinary() bool { return true }

// Marshal implements connect.Codec.
func (protoCodec) Marshal(message any) ([]byte, error) {
	return protoCodec{}.MarshalAppend(nil, message)
}

// MarshalAppend is Marshal into a buffer.
func (protoCodec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	m, ok := message.(proto.Message)
	if !ok {
		return nil, errNotProto
	}
	return proto.MarshalOptions{}.MarshalAppend(dst, m)
}

// MarshalStable gives equal messages equal bytes, for caches of GET requests.
func (protoCodec) MarshalStable(message any) ([]byte, error) {
	m, ok := message.(proto.Message)
	if !ok {
		return nil, errNotProto
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// Unmarshal implements connect.Codec.
func (protoCodec) Unmarshal(data []byte, message any) error {
	m, ok := message.(proto.Message)
	if !ok {
		return errNotProto
	}
	left := maxElements
	if err := countProto(data, m.ProtoReflect().Descriptor(), &left); err != nil {
		return err
	}
	return proto.Unmarshal(data, m)
}

// countProto takes the fields of a message, and those of the messages in it, off
// left. A time counts once, as in JSON: what came so may be sent on.
func countProto(data []byte, of protoreflect.MessageDescriptor, left *int) error {
	for len(data) > 0 {
		num, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
		size := protowire.ConsumeFieldValue(num, kind, data)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if *left--; *left < 0 {
			return errElements
		}
		field := of.Fields().ByNumber(num)
		if kind == protowire.BytesType && field != nil && field.Message() != nil && field.Message().FullName() != "google.protobuf.Timestamp" {
			inner, _ := protowire.ConsumeBytes(data)
			if err := countProto(inner, field.Message(), left); err != nil {
				return err
			}
		}
		data = data[size:]
	}
	return nil
}

type jsonCodec struct{ name string }

// Name implements connect.Codec.
func (c jsonCodec) Name() string { return c.name }

// IsBinary says how GET requests have messages.
func (jsonCodec) IsBinary() bool { return false }

// Marshal implements connect.Codec. Zeros and empty lists are there, so that scripts
// need not know them.
func (c jsonCodec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend is Marshal into a buffer.
func (jsonCodec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	w := jsonWriter{out: dst}
	switch m := message.(type) {
	case *v1.FetchResponse:
		w.fetchResponse(m)
	case *v1.ConsumeResponse:
		w.consumeResponse(m)
	case *v1.ProduceResponse:
		w.produceResponse(m)
	case proto.Message:
		return protojson.MarshalOptions{EmitDefaultValues: true}.MarshalAppend(dst, m)
	default:
		return nil, errNotProto
	}
	return w.out, w.err
}

// MarshalStable implements what GET needs.
func (c jsonCodec) MarshalStable(message any) ([]byte, error) { return c.Marshal(message) }

// Unmarshal implements connect.Codec. A field that is not known is an error: it may
// be a misspelt one that matters.
func (jsonCodec) Unmarshal(data []byte, message any) error {
	m, ok := message.(proto.Message)
	if !ok {
		return errNotProto
	}
	if len(data) == 0 {
		return errors.New("a JSON object is needed, at least {}")
	}
	if err := countJSON(data); err != nil {
		return err
	}
	options := protojson.UnmarshalOptions{RecursionLimit: 100}
	err := options.Unmarshal(data, m)
	if err == nil {
		return nil
	}
	var plain json.RawMessage
	if invalid := textio.Unmarshal(data, &plain); invalid != nil {
		return invalid
	}
	if !json.Valid(data) && countJSON(plain) == nil { // it had a byte order mark, or was UTF-16
		err = options.Unmarshal(plain, m)
	}
	if err != nil && strings.Contains(err.Error(), "invalid value for bytes") {
		return fmt.Errorf("%w; key and value take base64: send text as keyText and valueText", err)
	}
	return err
}

// countJSON bounds the objects and values of a text.
func countJSON(data []byte) error {
	left, quoted := maxElements, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '{' || c == ','):
			if left--; left < 0 {
				return errElements
			}
		}
	}
	return nil
}
