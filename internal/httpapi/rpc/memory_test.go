package rpc

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A stalledWriter blocks until it gets a deadline.
type stalledWriter struct {
	http.ResponseWriter
	interrupted chan struct{}
}

func (w stalledWriter) Write([]byte) (int, error)        { <-w.interrupted; return 0, os.ErrDeadlineExceeded }
func (w stalledWriter) SetWriteDeadline(time.Time) error { close(w.interrupted); return nil }
func (w stalledWriter) SetReadDeadline(time.Time) error  { return nil }

func TestStalledReaderLosesItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, began := newMemory(100), time.Now()
		stalled := &share{of: all, request: newPlaces(1).take(stalledWriter{interrupted: make(chan struct{})}, httptest.NewRequest("GET", "/", nil))}
		stalled.try(100)
		go func() {
			defer stalled.release()
			_, _ = stalled.request.Write(nil)
		}()
		if err := (&share{of: all}).await(t.Context(), 1); err != nil || time.Since(began) != writeGrace+evictInterval {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		for range all.holders.Range {
			t.Error("a holder is left")
		}
	})
}
