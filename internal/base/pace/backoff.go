package pace

import (
	"math/rand/v2"
	"time"
)

// Backoff is a delay that doubles from Min to Max.
type Backoff struct {
	Min, Max time.Duration
	next     time.Duration
}

// Peek is the delay that Next returns next.
func (b *Backoff) Peek() time.Duration { return max(b.next, b.Min) }

// Next returns the delay, and doubles it for the next time.
func (b *Backoff) Next() time.Duration {
	d := b.Peek()
	b.next = min(2*d, b.Max)
	return d
}

// Reset starts again at Min.
func (b *Backoff) Reset() { b.next = 0 }

// Jitter returns between half and all of a delay, so that many who wait do not wake together.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
