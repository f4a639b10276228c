package rpc

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/httpapi"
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

type slowWriter struct{ stalledWriter }

func (slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)/httpapi.WriteStep) * time.Second)
	return len(p), nil
}

func TestSlowReaderKeepsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, w := newMemory(100), slowWriter{stalledWriter{interrupted: make(chan struct{})}}
		slow := &share{of: all, request: newPlaces(1).take(w, httptest.NewRequest("GET", "/", nil))}
		slow.try(100)
		go func() {
			defer slow.release()
			_, _ = slow.request.Write(make([]byte, 10*httpapi.WriteStep))
		}()
		if err := (&share{of: all}).await(t.Context(), 1); err != nil || slow.request.evicted {
			t.Errorf("%v; evicted: %t", err, slow.request.evicted)
		}
	})
}
