package rpc

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// The messages are filled by their descriptors, so this fails for a field that is added to the API but not to jsonWriter.
func TestResponsesWithRecordsAreProtobufJSON(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		for _, m := range []proto.Message{new(v1.FetchResponse), new(v1.ConsumeResponse), new(v1.ProduceResponse)} {
			fillRandomly(t, random, m.ProtoReflect())
			standard, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			var want bytes.Buffer
			if err := json.Compact(&want, standard); err != nil {
				t.Fatal(err)
			}
			if got, err := (jsonCodec{"json"}).Marshal(m); err != nil || !bytes.Equal(got, want.Bytes()) {
				t.Fatalf("got  %s, %v\nwant %s", got, err, &want)
			}
		}
	}
	if got, err := (jsonCodec{"json"}).Marshal(&v1.FetchResponse{Records: []*v1.Consumed{{KeyText: new("\xff"), ValueText: new("v")}}}); err == nil {
		t.Errorf("text that is not UTF-8 became %s", got)
	}
}

func anyOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func fillRandomly(t *testing.T, random *rand.Rand, m protoreflect.Message) {
	if stamp, ok := m.Interface().(*timestamppb.Timestamp); ok {
		stamp.Seconds = anyOf[int64](random, 0, -62135596800, 1772355600, 253402300799)
		stamp.Nanos = anyOf[int32](random, 0, 1, 1000, 1e6, 5e8, 120_034_000, 999_999_999)
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		for range random.IntN(4) {
			switch {
			case f.IsMap():
				m.Mutable(f).Map().Set(randomScalar(t, random, f.MapKey()).MapKey(), randomScalar(t, random, f.MapValue()))
			case f.IsList():
				fillRandomly(t, random, m.Mutable(f).List().AppendMutable().Message())
			case f.Message() != nil:
				fillRandomly(t, random, m.Mutable(f).Message())
			default:
				m.Set(f, randomScalar(t, random, f))
			}
		}
	}
}

func randomScalar(t *testing.T, random *rand.Rand, f protoreflect.FieldDescriptor) protoreflect.Value {
	switch f.Kind() {
	case protoreflect.Int32Kind:
		return protoreflect.ValueOf(anyOf[int32](random, 0, -1, 2, 10))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOf(anyOf[int64](random, 0, -1, 1<<62))
	case protoreflect.StringKind:
		return protoreflect.ValueOf(anyOf(random, "", "a", "\"\\/\b\f\n\r\t\x00\x1f\x7f<&é\u2028\ufffd😀"))
	case protoreflect.BytesKind:
		return protoreflect.ValueOf(anyOf(random, []byte{}, []byte("\xff\xfe"), []byte("text")))
	}
	t.Fatalf("%s: add its kind %s here", f.FullName(), f.Kind())
	return protoreflect.Value{}
}

// A response ends with the client's last record, so that no further one is decoded.
func TestOnlyWantedRecordsAreDecoded(t *testing.T) {
	t.Parallel()
	records := make([]*v1.Record, 1000)
	for i := range records {
		records[i] = &v1.Record{Time: stampOf(1)}
	}
	r := &reading{next: map[int32]int64{2: 0}, seen: map[int32]bool{}, most: 10, emit: func(*v1.ConsumeResponse) error { return nil }}
	held := newShare(requestOf(t, fair.NewTable(), "app"), readerPool(64<<20))
	defer held.release()
	c := chunks{r: r, share: held, part: 2}
	err := c.all(t.Context(), encodeBatch(records, v1.Compression_COMPRESSION_NONE, nil, time.Now()))
	if !errors.Is(err, errOver) || r.sent != 10 || r.next[2] != 10 || c.next != 10 {
		t.Errorf("%v: sent %d up to %d, and decoded up to %d", err, r.sent, r.next[2], c.next)
	}
}
