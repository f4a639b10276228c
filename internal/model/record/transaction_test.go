package record

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMarkerIsKafkas(t *testing.T) {
	b := Marker{ProducerID: 7, Epoch: 3, CoordinatorEpoch: 9, Link: &AbortLink{First: 1, Previous: -1}}.Batch(1000)
	var key kmsg.ControlRecordKey
	var value kmsg.EndTxnMarker
	err := Records(b, func(_, _ int64, k, v []byte) bool { return key.ReadFrom(k) == nil && value.ReadFrom(v) == nil })
	if err != nil || b.Validate() != nil || !b.Control() || !b.Transactional() || key.Type != kmsg.ControlRecordKeyTypeAbort || value.CoordinatorEpoch != 9 {
		t.Errorf("%x has %+v and %+v: %v", []byte(b), key, value, err)
	}
}

func FuzzMarker(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1}, make([]byte, markerValueLen))
	f.Add([]byte{0, 0, 0, 0}, make([]byte, markerValueLen+abortLinkLen))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var b Builder
		b.Add(1, key, value)
		batch := b.Batch()
		if _, ok := batch.Marker(); ok {
			t.Fatal("a client's record is taken for a marker")
		}
		batch.setAttributes(attrTxn | attrControl)
		if m, ok := batch.Marker(); ok {
			if again, _ := m.Batch(1).Marker(); !reflect.DeepEqual(m, again) {
				t.Errorf("%+v became %+v", m, again)
			}
		}
	})
}
