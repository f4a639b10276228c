package differential

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v4"
)

// keyOf finds an API by kmsg's name for it.
func keyOf(name string) (int16, error) {
	for key := range int16(kmsg.MaxKey + 1) {
		if kmsg.NameForKey(key) == name {
			return key, nil
		}
	}
	return 0, fmt.Errorf("there is no API %s", name)
}

// fill sets a part of a request from YAML with kmsg's field names. Fields that are left out have
// their defaults. A topic's name also sets its id, a single value stands for a list of one, and a
// mapping in place of bytes is a batchSpec.
func (s *session) fill(v reflect.Value, n *yaml.Node) error {
	switch t := v.Type(); {
	case n.Tag == "!!null":
		v.SetZero()
	case t == reflect.TypeFor[[16]byte]():
		v.Set(reflect.ValueOf(s.topicID(n.Value)))
	case t == reflect.TypeFor[[]byte]() && n.Kind == yaml.MappingNode:
		spec := batchSpec{Count: 1, Producer: -1, Epoch: -1, Sequence: -1, Magic: 2, Time: s.start}
		if err := s.fill(reflect.ValueOf(&spec).Elem(), n); err != nil {
			return err
		}
		v.SetBytes(spec.encode())
	case t == reflect.TypeFor[[]byte]():
		v.SetBytes([]byte(n.Value))
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return s.fill(v.Elem(), n)
	case t.Kind() == reflect.Slice:
		items := n.Content
		if n.Kind != yaml.SequenceNode {
			items = []*yaml.Node{n}
		}
		v.Set(reflect.MakeSlice(t, len(items), len(items)))
		for i, item := range items {
			if err := s.fill(v.Index(i), item); err != nil {
				return err
			}
		}
	case t.Kind() == reflect.Struct:
		return s.fillStruct(v, n)
	case v.CanInt(): // also for kmsg's enumerations, which would read their names
		var i int64
		err := n.Decode(&i)
		v.SetInt(i)
		return err
	default:
		return n.Decode(v.Addr().Interface())
	}
	return nil
}

func (s *session) fillStruct(v reflect.Value, n *yaml.Node) error {
	setDefaults(v)
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("%s needs a mapping", v.Type())
	}
	for i := 0; i < len(n.Content); i += 2 {
		name := n.Content[i].Value
		field := v.FieldByName(name)
		if !field.IsValid() {
			return fmt.Errorf("%s has no field %s", v.Type(), name)
		}
		if err := s.fill(field, n.Content[i+1]); err != nil {
			return err
		}
		if id := v.FieldByName("TopicID"); name == "Topic" && field.Kind() == reflect.String && id.IsValid() {
			id.Set(reflect.ValueOf(s.topicID(field.String())))
		}
	}
	return nil
}

func setDefaults(v reflect.Value) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
}

// batchSpec describes a record batch. Record i has the timestamp Time+i.
type batchSpec struct {
	Count, Size     int // records, and bytes in each value
	NoKey           bool
	Time            int64
	Codec           int16
	Flags           int16 // further attributes
	Producer        int64
	Epoch           int16
	Sequence        int32
	Magic           int8
	Offset          int64
	Miscount        int32 // is added to the header's number of records
	Gap             int32 // is left between the offsets of records
	Garbled, BadCRC bool
	Cut             int // bytes are missing at the end
	Copies          int
	Split           bool // the halves of the records are compressed separately
	Padding         int  // zeros follow the records
}

const transactionalFlag = 0x10

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

func (s batchSpec) encode() []byte {
	b := kmsg.RecordBatch{
		FirstOffset: s.Offset, PartitionLeaderEpoch: -1, Magic: s.Magic, Attributes: s.Codec | s.Flags,
		LastOffsetDelta: int32(s.Count-1)*(1+s.Gap) + s.Miscount, NumRecords: int32(s.Count) + s.Miscount,
		FirstTimestamp: s.Time, MaxTimestamp: s.Time + int64(s.Count-1), ProducerID: s.Producer, ProducerEpoch: s.Epoch, FirstSequence: s.Sequence,
	}
	for i := range int32(s.Count) {
		r := kmsg.Record{OffsetDelta: i * (1 + s.Gap), TimestampDelta64: int64(i), Value: []byte(strings.Repeat("v", cmp.Or(s.Size, 1)))}
		if !s.NoKey {
			r.Key = []byte("k")
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	if half := len(b.Records) / 2; s.Split {
		b.Records = append(stream(s.Codec, b.Records[:half]), stream(s.Codec, b.Records[half:])...)
	} else if s.Codec > 0 && !s.Garbled {
		b.Records = compress(codecs[s.Codec], b.Records)
	}
	b.Records = append(b.Records, make([]byte, s.Padding)...)
	b.Length = int32(49 + len(b.Records))
	raw := b.AppendTo(nil)
	if !s.BadCRC {
		binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	return bytes.Repeat(raw[:len(raw)-s.Cut], cmp.Or(s.Copies, 1))
}

func compress(codec kgo.CompressionCodec, data []byte) []byte {
	c, err := kgo.DefaultCompressor(codec)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	packed, _ := c.Compress(new(bytes.Buffer), data)
	return packed
}

// stream is compress with the Java client's framing for snappy.
func stream(codec int16, data []byte) []byte {
	packed := compress(codecs[codec], data)
	if codecs[codec] != kgo.SnappyCompression() {
		return packed
	}
	header := []byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01")
	return append(binary.BigEndian.AppendUint32(header, uint32(len(packed))), packed...)
}
