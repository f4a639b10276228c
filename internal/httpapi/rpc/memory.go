package rpc

import (
	"context"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// share is what one goroutine of a reading holds of the memory for records that are fetched, decoded, encoded and
// sent. A claim above the pool's size takes that size. A reader that finds the pool used up goes on in small
// pieces if its records allow that, and waits otherwise.
type share struct {
	hold    fair.Hold
	limit   int64
	fetched int64 // the Kafka response that is being decoded, if it is above modestBytes
	decoded int64
	starved bool // its last wait ended without memory
}

func newShare(ctx context.Context, pool *fair.Pool) *share {
	request := owner.Of(ctx)
	return &share{hold: pool.Hold(request.Client(), request.Memory()), limit: pool.Size()}
}

// missing returns how much the hold lacks for bytes in all.
func (s *share) missing(bytes int64) int64 { return min(bytes, s.limit) - s.hold.Held() }

// shrink gives back what exceeds bytes.
func (s *share) shrink(bytes int64) {
	if s.hold.Held() > bytes {
		s.hold.Resize(bytes)
	}
}

// try takes memory for decoded records if that needs no wait.
func (s *share) try(bytes int) bool {
	if !s.hold.Try(s.missing(s.fetched + s.decoded + int64(bytes))) {
		return false
	}
	s.decoded += int64(bytes)
	return true
}

// await gives back the memory of decoded records, and waits for bytes in its place.
func (s *share) await(ctx context.Context, bytes int) error {
	s.decoded = 0
	s.shrink(s.fetched)
	err := s.hold.Wait(ctx, s.missing(s.fetched+int64(bytes)))
	s.starved = err != nil
	if err == nil {
		s.decoded = int64(bytes)
	}
	return err
}

// release gives back the memory of decoded records, except what came with the Kafka response.
func (s *share) release() {
	s.decoded = 0
	s.shrink(int64(fetchCost(int(s.fetched))))
}

// fetchCost is the memory for a large response, and for decoding it unless it is compressed. Taking both at once
// keeps readers from waiting with a response in hand.
func fetchCost(size int) int { return (2 + copies) * size }

// tryFetched takes the memory for a Kafka response if that needs no wait.
func (s *share) tryFetched(size int) bool {
	if size <= modestBytes {
		return true
	}
	awaited := s.missing(s.decoded+int64(size)) <= 0 && s.hold.Held() > s.decoded
	if !awaited && !s.hold.Try(s.missing(s.decoded+int64(fetchCost(size)))) {
		return false
	}
	s.fetched = int64(size)
	return true
}

// awaitFetched waits for the memory that tryFetched has not found, and keeps it for the next call of that.
func (s *share) awaitFetched(ctx context.Context, size int) error {
	err := s.await(ctx, fetchCost(size))
	s.decoded = 0
	return err
}

// dropFetched gives back the memory of the Kafka response.
func (s *share) dropFetched() {
	s.fetched = 0
	s.shrink(s.decoded)
}
