package rpc

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strconv"
	"time"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
)

// The three responses that have an element for each record are written here, because protojson's reflection would
// cost several times as much as all the rest of their calls. A test compares every field with protojson's output.

// jsonWriter appends Protobuf's JSON. Each method takes the text that precedes its value.
type jsonWriter struct {
	out, scratch []byte
	err          error // of the last string that was not UTF-8
}

func (w *jsonWriter) raw(text string) { w.out = append(w.out, text...) }

func (w *jsonWriter) int32(before string, n int32) {
	w.out = strconv.AppendInt(append(w.out, before...), int64(n), 10)
}

// int64 writes a string, because JavaScript's numbers lack digits.
func (w *jsonWriter) int64(before string, n int64) {
	w.raw(before)
	w.out = append(strconv.AppendInt(append(w.out, '"'), n, 10), '"')
}

// text leaves out a string that is absent.
func (w *jsonWriter) text(before string, text *string) {
	if text == nil {
		return
	}
	var err error
	w.scratch = append(w.scratch[:0], *text...) // AppendQuote would allocate a copy of a string
	if w.out, err = jsontext.AppendQuote(append(w.out, before...), w.scratch); err != nil {
		w.err = err
	}
}

// bytes leaves out bytes that are absent.
func (w *jsonWriter) bytes(before string, data []byte) {
	if data != nil {
		w.raw(before)
		w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), data), '"')
	}
}

// time writes 0, 3, 6 or 9 digits after the point.
func (w *jsonWriter) time(before string, t time.Time) {
	w.raw(before)
	w.out = t.AppendFormat(append(w.out, '"'), time.RFC3339)
	w.out = w.out[:len(w.out)-len("Z")]
	if nanos := t.Nanosecond(); nanos > 0 {
		point := len(w.out)
		w.out = strconv.AppendInt(w.out, int64(1e9+nanos), 10) // the leading 1 keeps the zeros after it
		w.out[point] = '.'
		for ; nanos%1000 == 0; nanos /= 1000 {
			w.out = w.out[:len(w.out)-len("000")]
		}
	}
	w.raw(`Z"`)
}

func (w *jsonWriter) offsets(before string, byPartition map[int32]int64) {
	w.raw(before + "{")
	for i, partition := range slices.Sorted(maps.Keys(byPartition)) {
		w.int64(commaUnlessFirst(i), int64(partition))
		w.int64(":", byPartition[partition])
	}
	w.raw("}")
}

func commaUnlessFirst(i int) string {
	if i == 0 {
		return ""
	}
	return ","
}

func (w *jsonWriter) records(before string, records []*v1.Consumed) {
	const namesBytes = 100 // of a record
	size := sizeOf(records)
	w.out = slices.Grow(w.out, size+size/3+namesBytes*len(records))
	w.raw(before + "[")
	for i, r := range records {
		w.raw(commaUnlessFirst(i))
		w.int32(`{"partition":`, r.Partition)
		w.int64(`,"offset":`, r.Offset)
		if r.Time != nil {
			w.time(`,"time":`, r.Time.AsTime())
		}
		w.bytes(`,"key":`, r.Key)
		w.bytes(`,"value":`, r.Value)
		w.headers(`,"headers":`, r.Headers)
		w.text(`,"keyText":`, r.KeyText)
		w.text(`,"valueText":`, r.ValueText)
		w.raw("}")
	}
	w.raw("]")
}

func (w *jsonWriter) headers(before string, headers []*v1.Header) {
	w.raw(before)
	w.raw("[")
	for i, h := range headers {
		w.raw(commaUnlessFirst(i))
		w.text(`{"key":`, &h.Key)
		w.bytes(`,"value":`, h.Value)
		w.raw("}")
	}
	w.raw("]")
}

func (w *jsonWriter) fetchResponse(m *v1.FetchResponse) {
	w.records(`{"records":`, m.Records)
	w.offsets(`,"next":`, m.Next)
	w.offsets(`,"ends":`, m.Ends)
	w.raw("}")
}

func (w *jsonWriter) consumeResponse(m *v1.ConsumeResponse) {
	w.int32(`{"partition":`, m.Partition)
	w.records(`,"records":`, m.Records)
	w.int64(`,"next":`, m.Next)
	w.int64(`,"end":`, m.End)
	w.int32(`,"node":`, m.Node)
	w.raw("}")
}

func (w *jsonWriter) produceResponse(m *v1.ProduceResponse) {
	const writtenBytes = 40
	w.out = slices.Grow(w.out, writtenBytes*len(m.Written))
	w.raw(`{"written":[`)
	for i, written := range m.Written {
		w.raw(commaUnlessFirst(i))
		w.int32(`{"partition":`, written.Partition)
		w.int64(`,"offset":`, written.Offset)
		w.raw("}")
	}
	w.raw("]}")
}
