package peercall

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"io"
	"sync"
)

// A Codec converts between a value and the payload of a message. The two may share memory, so a
// value must not be changed once it is sent.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	// Decode must not panic, whatever the payload.
	Decode func(payload []byte) (T, error)
}

// JSON encodes values with encoding/json.
func JSON[T any]() Codec[T] {
	return Codec[T]{Encode: encodeJSON[T], Decode: decodeJSON[T]}
}

func encodeJSON[T any](value T) ([]byte, error) { return json.Marshal(value) }

func decodeJSON[T any](payload []byte) (T, error) {
	var value T
	err := json.Unmarshal(payload, &value)
	return value, err
}

// Binary is the codec for a hand-written format, in which every value can be encoded.
func Binary[T any](encode func(T) []byte, decode func(payload []byte) (T, error)) Codec[T] {
	return Codec[T]{
		Encode: func(value T) ([]byte, error) { return encode(value), nil },
		Decode: decode,
	}
}

// Bytes sends a slice as it is, without a copy.
func Bytes() Codec[[]byte] {
	encode := func(value []byte) []byte { return value }
	decode := func(payload []byte) ([]byte, error) { return payload, nil }
	return Binary(encode, decode)
}

// None is a message without content.
type None struct{}

// Empty sends no bytes, and ignores those that it receives.
func Empty() Codec[None] {
	encode := func(None) []byte { return nil }
	decode := func([]byte) (None, error) { return None{}, nil }
	return Binary(encode, decode)
}

// maxDecompressed bounds the JSON of a compressed message. A mirror's report on 100,000 halted
// partitions with the longest names fits.
const maxDecompressed = 128 << 20

// CompressedJSON is JSON compressed with DEFLATE, for repetitive messages that would not fit into a frame.
func CompressedJSON[T any]() Codec[T] {
	return Codec[T]{Encode: encodeCompressed[T], Decode: decodeCompressed[T]}
}

var compressors = sync.Pool{New: func() any {
	compressor, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
	return compressor
}}

func encodeCompressed[T any](value T) ([]byte, error) {
	compressor := compressors.Get().(*flate.Writer)
	defer compressors.Put(compressor)
	var payload bytes.Buffer
	compressor.Reset(&payload)
	encodeErr := json.NewEncoder(compressor).Encode(value)
	closeErr := compressor.Close()
	return payload.Bytes(), errors.Join(encodeErr, closeErr)
}

func decodeCompressed[T any](payload []byte) (T, error) {
	text := io.LimitReader(flate.NewReader(bytes.NewReader(payload)), maxDecompressed)
	var value T
	err := json.NewDecoder(text).Decode(&value)
	return value, err
}
