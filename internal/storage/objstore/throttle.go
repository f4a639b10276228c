package objstore

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// slowDown begins the error codes with which S3 throttles requests.
	slowDown = "SlowDown"
	// operationTimedOut is Azure's code for that with the status 500.
	operationTimedOut = "OperationTimedOut"
)

// refusalOf returns the status and the error code of a store's response, or 0 for another error.
func refusalOf(err error) (status int, code string) {
	if refused, ok := errors.AsType[*azureError](err); ok {
		return refused.status, refused.Code
	}
	answer := minio.ToErrorResponse(err)
	return answer.StatusCode, answer.Code
}

// A throttle paces the repetitions of one request. The client's own retries end within seconds.
type throttle struct {
	limit   time.Duration
	since   time.Time
	backoff pace.Backoff
}

func newThrottle(limit time.Duration) *throttle {
	return &throttle{limit: limit, backoff: pace.Backoff{Min: time.Second, Max: 10 * time.Second}}
}

// retries reports, after a pause, whether the store has throttled a request that is to be repeated.
func (t *throttle) retries(ctx context.Context, err error) bool {
	status, code := refusalOf(err)
	if status != http.StatusServiceUnavailable && status != http.StatusTooManyRequests && !strings.HasPrefix(code, slowDown) && code != operationTimedOut {
		return false
	}
	if t.since.IsZero() {
		t.since = time.Now()
	}
	return time.Since(t.since) < t.limit && pace.Sleep(ctx, pace.Jitter(t.backoff.Next())) == nil
}

// repeatThrottled makes a request, and repeats it up to a limit of time while the store throttles it.
func repeatThrottled(ctx context.Context, limit time.Duration, request func() error) error {
	for t := newThrottle(limit); ; {
		if err := request(); !t.retries(ctx, err) {
			return err
		}
	}
}
