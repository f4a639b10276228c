package main

import (
	"encoding/json"
	"testing"
	"time"
)

func TestJSONMessages(t *testing.T) {
	b, now := make([]byte, jsonBytes), time.Now()
	for seq := range uint64(10_000) {
		id := identity(3, seq)
		fillJSON(b, id, now)
		if got, sent, err := parse(b); !json.Valid(b) || err != nil || got != id || !sent.Equal(now) || !intact(b, id) {
			t.Fatalf("%s: identity %x, sent %v, %v", b, got, sent, err)
		}
		if b[seq%jsonBytes] ^= 0x80; intact(b, id) {
			t.Fatalf("%q counts as intact", b)
		}
	}
}
