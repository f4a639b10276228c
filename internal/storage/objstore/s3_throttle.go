package objstore

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/raftsman/raftsman/internal/pace"
)

// slowDown begins the error codes with which a store throttles requests.
const slowDown = "SlowDown"

// A throttle paces the repetitions of one request. The client's own retries end within seconds.
type throttle struct {
	limit   time.Duration
	since   time.Time
	backoff pace.Backoff
}

func (s *s3Store) throttle() *throttle {
	return &throttle{limit: s.throttleTimeout, backoff: pace.Backoff{Min: time.Second, Max: 10 * time.Second}}
}

// retries reports, after a pause, whether the store has throttled a request that is to be repeated.
func (t *throttle) retries(ctx context.Context, err error) bool {
	answer := minio.ToErrorResponse(err)
	if answer.StatusCode != http.StatusServiceUnavailable && answer.StatusCode != http.StatusTooManyRequests && !strings.HasPrefix(answer.Code, slowDown) {
		return false
	}
	if t.since.IsZero() {
		t.since = time.Now()
	}
	return time.Since(t.since) < t.limit && pace.Sleep(ctx, pace.Jitter(t.backoff.Next())) == nil
}

// do makes a request, and repeats it while the store throttles it.
func (s *s3Store) do(ctx context.Context, request func() error) error {
	for t := s.throttle(); ; {
		if err := request(); !t.retries(ctx, err) {
			return err
		}
	}
}
