package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Records of __transaction_state are Kafka's, with key version 0 and value version 1. Kafka's
// tools skip the tagged fields below.
const (
	valueVersion = 1

	tagNumber   = 10000 // of the value: i64
	tagLast     = 10001 // of the value: i64 producer id, i16 epoch
	tagInitTerm = 10002 // of the value, optional: u64
	tagVetoed   = 10003 // of the value, optional: one byte
	tagTopicID  = 10000 // of a topic: text
)

// MaxID bounds the bytes of a transactional id, whose length has 16 bits in a key.
const MaxID = math.MaxInt16

// Key encodes the key of an id's records.
func Key(id string) []byte {
	k := kmsg.TxnMetadataKey{TransactionalID: id}
	return encoded(k.AppendTo(nil))
}

// Value encodes the state.
func (s State) Value() []byte {
	be := binary.BigEndian
	v := kmsg.NewTxnMetadataValue()
	v.Version, v.ProducerID, v.ProducerEpoch, v.State = valueVersion, s.Producer.ID, s.Producer.Epoch, s.Phase
	v.TimeoutMillis, v.LastUpdateTimestamp, v.StartTimestamp = int32(s.Timeout.Milliseconds()), s.Updated, s.Started
	for i, p := range s.Partitions {
		if i == 0 || p.Topic != s.Partitions[i-1].Topic || p.TopicID != s.Partitions[i-1].TopicID {
			t := kmsg.TxnMetadataValueTopic{Topic: p.Topic}
			t.UnknownTags.Set(tagTopicID, []byte(p.TopicID))
			v.Topics = append(v.Topics, t)
		}
		t := &v.Topics[len(v.Topics)-1]
		t.Partitions = append(t.Partitions, p.Index)
	}
	v.UnknownTags.Set(tagNumber, be.AppendUint64(nil, uint64(s.Number)))
	v.UnknownTags.Set(tagLast, be.AppendUint16(be.AppendUint64(nil, uint64(s.Last.ID)), uint16(s.Last.Epoch)))
	v.UnknownTags.Set(tagInitTerm, be.AppendUint64(nil, s.InitTerm))
	if s.Vetoed {
		v.UnknownTags.Set(tagVetoed, []byte{1})
	}
	return encoded(v.AppendTo(nil))
}

// encoded stops the nil that kmsg returns for a string that is too long, which would be stored as a
// tombstone. Ids are checked against MaxID, and topics exist.
func encoded(b []byte) []byte {
	if b == nil {
		panic("BUG: a string is too long for a record of a transaction")
	}
	return b
}

// Decode reads a record that Key and Value have made. A tombstone gives Unknown.
func Decode(key, value []byte) (id string, s State, err error) {
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil || k.Version != 0 {
		return "", s, fmt.Errorf("key %.32x is no transactional id", key)
	}
	if value == nil {
		return k.TransactionalID, Unknown, nil
	}
	if s, err = decodeValue(value); err != nil {
		err = fmt.Errorf("transactional id %q: %w", k.TransactionalID, err)
	}
	return k.TransactionalID, s, err
}

func decodeValue(value []byte) (s State, err error) {
	be := binary.BigEndian
	if len(value) < 2 || be.Uint16(value) != valueVersion {
		return s, fmt.Errorf("the value does not have version %d", valueVersion)
	}
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return s, err
	}
	number, last := tag(&v.UnknownTags, tagNumber), tag(&v.UnknownTags, tagLast)
	if len(number) != 8 || len(last) != 8+2 {
		return s, errors.New("the value has no transaction number")
	}
	s = State{
		Producer: Producer{v.ProducerID, v.ProducerEpoch}, Last: Producer{int64(be.Uint64(last)), int16(be.Uint16(last[8:]))},
		Timeout: time.Duration(v.TimeoutMillis) * time.Millisecond, Phase: v.State, Number: int64(be.Uint64(number)),
		Started: v.StartTimestamp, Updated: v.LastUpdateTimestamp, Vetoed: len(tag(&v.UnknownTags, tagVetoed)) > 0,
	}
	if term := tag(&v.UnknownTags, tagInitTerm); len(term) == 8 {
		s.InitTerm = be.Uint64(term)
	}
	if !s.Known() || s.Producer.Epoch < 0 || s.Phase < Empty || s.Phase > CompleteAbort || s.Phase == Ongoing && s.Exhausted() {
		return s, fmt.Errorf("producer %d with epoch %d cannot be in state %d", v.ProducerID, v.ProducerEpoch, v.State)
	}
	for _, t := range v.Topics {
		id := string(tag(&t.UnknownTags, tagTopicID))
		for _, index := range t.Partitions {
			s.Partitions = append(s.Partitions, Partition{t.Topic, id, index})
		}
	}
	return s, nil
}

func tag(tags *kmsg.Tags, number uint32) (value []byte) {
	tags.Each(func(n uint32, v []byte) {
		if n == number {
			value = v
		}
	})
	return value
}
