package dashboard

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
)

// Record is a record as far as it is shown.
type Record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Time      int64    `json:"time"` // milliseconds since 1970
	Key       *Text    `json:"key"`
	Value     *Text    `json:"value"`
	Headers   []Header `json:"headers,omitempty"`
	// MoreHeaders counts those that Headers leaves out.
	MoreHeaders int `json:"more_headers,omitempty"`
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

	Marks    []userinput.Span `json:"marks,omitempty"`  // matches in Text, in UTF-16 code units as JavaScript counts
	JSON     *Text            `json:"json,omitempty"`   // to be shown instead: decoded, or without spaces and escapes
	Format   string           `json:"format,omitempty"` // of its schema
	SchemaID int              `json:"schema_id,omitempty"`
	Message  string           `json:"message,omitempty"` // of Protobuf
	Error    string           `json:"error,omitempty"`   // why it could not be decoded
}

// shownSize is how many bytes of a text and of binary data are shown, and how many headers.
type shownSize struct{ text, binary, headers int }

var (
	brief  = shownSize{text: maxShown, binary: maxBinary, headers: 16}
	listed = shownSize{text: 32 << 10, binary: 1 << 10, headers: 32}
	alone  = shownSize{text: 1 << 20, binary: 64 << 10, headers: 10_000}
)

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

// mark adds the matches, given in bytes of the whole, that begin in the text.
func (t *Text) mark(found []userinput.Span) {
	position := func(offset int) int {
		if t.Hex {
			return min(2*offset, len(t.Text))
		}
		return utf16Len(t.Text[:min(offset, len(t.Text))])
	}
	for _, s := range found {
		if start, end := position(s[0]), position(s[1]); start < end {
			t.Marks = append(t.Marks, userinput.Span{start, end})
		}
	}
}

func (size shownSize) content(c *content, p *userinput.Pattern, fields []condition) *Text {
	t := size.show(c.stored)
	if t == nil {
		return nil
	}
	t.mark(p.Find(c.stored, maxMarks))
	if t.JSON = size.show(c.json); t.JSON != nil {
		t.JSON.mark(p.Find(c.json, maxMarks))
		for _, field := range fields {
			found, _ := field.find(c)
			t.JSON.mark(found)
		}
	}
	if c.decoded.Err != nil {
		t.Error = fmt.Sprintf("%.500s", c.decoded.Err)
	} else if c.decoded.JSON != nil {
		t.Format, t.SchemaID, t.Message = c.decoded.Format, c.decoded.ID, c.decoded.Message
	}
	return t
}

// record shows a record with the matches of a filter.
func (size shownSize) record(ctx context.Context, r *decodedRecord, f *filter) Record {
	s := Record{
		Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UnixMilli(),
		Key:   size.content(r.content(ctx, schema.Key), f.Key, nil),
		Value: size.content(r.content(ctx, schema.Value), f.Value, f.fields),
	}
	s.Headers = size.headersOf(r.Record, f)
	s.MoreHeaders = len(r.Headers) - len(s.Headers)
	return s
}

// headersOf returns the first headers, and as many later ones that match the filter or describe a dead letter.
func (size shownSize) headersOf(r *kgo.Record, f *filter) (all []Header) {
	each := brief
	if size == alone {
		each = alone
	}
	for i, h := range r.Headers {
		wanted, matched := f.matchedHeader(h)
		needed := matched || strings.HasPrefix(h.Key, "__dlq.errors.")
		if i >= size.headers && (!needed || len(all) >= 2*size.headers) {
			continue
		}
		shown := Header{Key: *each.show([]byte(h.Key)), Value: each.show(h.Value)}
		if matched {
			shown.Key.mark([]userinput.Span{{0, len(h.Key)}})
			shown.Value.mark(wanted.Value.Find(h.Value, maxMarks))
		}
		all = append(all, shown)
	}
	return all
}

func recordSize(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

func utf16Len(text string) (units int) {
	for _, r := range text {
		units += utf16.RuneLen(r)
	}
	return units
}
