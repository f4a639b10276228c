package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// A JSON message has its identity and time in hexadecimal, and then an event that the identity chooses.
const (
	jsonBytes  = 192
	jsonHead   = `{"id":"0000000000000000","sent":"0000000000000000",`
	jsonIDAt   = len(`{"id":"`)
	jsonSentAt = len(`{"id":"0000000000000000","sent":"`)
)

// events have repeated names and random values, so that they compress as real ones do.
var events = sync.OnceValue(func() [][]byte {
	random, all := rand.New(rand.NewPCG(1, 2)), make([][]byte, 1<<16)
	actions := []string{"view", "search", "add", "remove", "buy"}
	for i := range all {
		fields := fmt.Sprintf(`"user":%d,"session":"%016x","action":%q,"page":"/products/%d","price":%.2f,"currency":"EUR","mobile":%t}`,
			random.IntN(1e7), random.Uint64(), actions[random.IntN(len(actions))], random.IntN(1e4), 100*random.Float64(), random.IntN(2) == 0)
		all[i] = fmt.Appendf(nil, "%-*s", jsonBytes-len(jsonHead), fields)
	}
	return all
})

func eventOf(id uint64) []byte { return events()[uint16(stamp(0, id))] }

// isJSON tells the two kinds of message apart: no identity begins with a brace.
func isJSON(b []byte) bool {
	return len(b) == jsonBytes && bytes.HasPrefix(b, []byte(jsonHead[:jsonIDAt]))
}

// fillJSON is fill for a message of jsonBytes.
func fillJSON(b []byte, id uint64, sent time.Time) {
	var header [headerBytes]byte
	fill(header[:], id, sent)
	copy(b[copy(b, jsonHead):], eventOf(id))
	hex.Encode(b[jsonIDAt:], header[:8])
	hex.Encode(b[jsonSentAt:], header[8:])
}

func parseJSON(b []byte) (id uint64, sent time.Time, err error) {
	var header [headerBytes]byte
	for i, at := range [...]int{jsonIDAt, jsonSentAt} {
		if _, err := hex.Decode(header[8*i:], b[at:at+16]); err != nil {
			return 0, sent, err
		}
	}
	return parse(header[:])
}

func intactJSON(b []byte, id uint64) bool {
	var want [jsonBytes]byte
	_, sent, err := parseJSON(b)
	fillJSON(want[:], id, sent)
	return err == nil && bytes.Equal(b, want[:])
}

// smallJSON sends compressed JSON messages at full speed.
func smallJSON(codec string) func(context.Context, *env) (figures, error) {
	return func(ctx context.Context, e *env) (figures, error) {
		return e.loaded(ctx, loading{window: 16 << 10, clients: 4, linger: linger, json: true, codec: codec})
	}
}
