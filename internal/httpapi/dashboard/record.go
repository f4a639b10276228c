package dashboard

import (
	"encoding/hex"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Record is a record as far as it is shown.
type Record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Time      int64    `json:"time"` // milliseconds since 1970
	Key       *Text    `json:"key"`
	Value     *Text    `json:"value"`
	Headers   []Header `json:"headers,omitempty"`
}

// Header of a record.
type Header struct {
	Key   Text  `json:"key"`
	Value *Text `json:"value"`
}

// Text is a beginning of some bytes: as they are if they are text, else in hex.
type Text struct {
	Text  string `json:"text"`
	Hex   bool   `json:"hex,omitempty"`
	Bytes int    `json:"bytes"` // of the whole
	Cut   bool   `json:"cut,omitempty"`
}

// shownSize is how many bytes of a text, and of binary data, are shown.
type shownSize struct{ text, binary int }

var brief = shownSize{maxShown, maxBinary}

func (size shownSize) show(b []byte) *Text {
	if b == nil {
		return nil
	}
	t := &Text{Bytes: len(b)}
	part := b[:min(len(b), size.text)]
	for cut := part; len(part) < len(b) && len(cut) > len(part)-utf8.UTFMax && len(cut) > 0; cut = cut[:len(cut)-1] {
		if utf8.Valid(cut) { // not within a character
			part = cut
			break
		}
	}
	if utf8.Valid(part) {
		t.Text = string(part)
	} else {
		part = part[:min(len(part), size.binary)]
		t.Text, t.Hex = hex.EncodeToString(part), true
	}
	t.Cut = len(part) < len(b)
	return t
}

func (size shownSize) record(r *kgo.Record) Record {
	s := Record{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UnixMilli(), Key: size.show(r.Key), Value: size.show(r.Value)}
	for _, h := range r.Headers[:min(len(r.Headers), maxHeaders)] {
		s.Headers = append(s.Headers, Header{*brief.show([]byte(h.Key)), brief.show(h.Value)})
	}
	return s
}

func recordSize(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}
