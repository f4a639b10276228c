package seglog

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestMemory takes and gives back blocks and pieces at random: no two share a
// byte, all of them come from the range while there is room in it, and in the end
// it is whole again.
func TestMemory(t *testing.T) {
	const blocks, pieces = 7, 4
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	m := newMemory((blocks-1)*pieces*pageSize, pieces*pageSize)
	type taken struct {
		buf  []byte
		mark uint64
	}
	var held []taken
	give := func(i int) {
		h := held[i]
		held[i] = held[len(held)-1]
		held = held[:len(held)-1]
		for at := 0; at < len(h.buf); at += 8 {
			if binary.LittleEndian.Uint64(h.buf[at:]) != h.mark {
				t.Fatalf("a buffer of %d bytes was written by somebody else, at %d", len(h.buf), at)
			}
		}
		m.put(h.buf)
	}
	for n := range uint64(20000) {
		if len(held) > 0 && rnd.IntN(100) < 48 {
			give(rnd.IntN(len(held)))
			continue
		}
		size := (1 + rnd.IntN(pieces)) * pageSize
		h := taken{m.get(size), n}
		if len(h.buf) != size || cap(h.buf) != size {
			t.Fatalf("%d bytes with room for %d, not %d", len(h.buf), cap(h.buf), size)
		}
		for at := 0; at < size; at += 8 {
			binary.LittleEndian.PutUint64(h.buf[at:], n)
		}
		held = append(held, h)
	}
	for len(held) > 0 {
		give(0)
	}
	if m.used != 0 {
		t.Errorf("%d buffers are in use", m.used)
	}
	for range blocks {
		held = append(held, taken{buf: m.get(pieces * pageSize)})
	}
	if m.used != blocks {
		t.Errorf("%d of %d blocks are whole again", m.used, blocks)
	}
	m.close()
	if m.all == nil {
		t.Error("memory was given back while it is in use")
	}
	for _, h := range held {
		m.put(h.buf)
	}
	if m.all != nil {
		t.Error("memory was not given back")
	}
	m.put(m.get(pageSize)) // the heap's
}
