package audit

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestChangesWaitForASlowDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var written atomic.Int64
		l := New(writerFunc(func(p []byte) (int, error) {
			time.Sleep(time.Millisecond)
			written.Add(1)
			return len(p), nil
		}), time.Now, quiet)
		go l.Run(t.Context())
		for range 2 * queueSize {
			l.Record(change)
		}
		if time.Sleep(time.Minute); written.Load() != 2*queueSize {
			t.Errorf("%d changes were written, and %d dropped", written.Load(), l.Dropped())
		}
	})
}

func TestHungDestinationDelaysOnlyOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(writerFunc(func(p []byte) (int, error) {
			<-t.Context().Done()
			return len(p), nil
		}), time.Now, quiet)
		go l.Run(t.Context())
		began := time.Now()
		for range 1 + queueSize + 5 {
			l.Record(change)
		}
		if time.Since(began) != stallTimeout || !errors.Is(l.Err(), errStalled) || l.Dropped() != 5 {
			t.Errorf("waited %v, dropped %d: %v", time.Since(began), l.Dropped(), l.Err())
		}
	})
}

func TestEventsSurviveAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		fullUntil := time.Now().Add(5 * retryEvery)
		l := New(writerFunc(func(p []byte) (int, error) {
			if time.Now().Before(fullUntil) {
				out.WriteByte(p[0])
				return 1, errors.New("no space left")
			}
			return out.Write(p)
		}), time.Now, quiet)
		go l.Run(t.Context())
		l.Record(change)
		l.Record(change)
		if synctest.Wait(); l.Err() == nil {
			t.Error("the full disk is not reported")
		}
		time.Sleep(time.Until(fullUntil))
		if synctest.Wait(); len(linesOf(t, &out)) != 2 || l.Err() != nil {
			t.Errorf("got %s, %v", &out, l.Err())
		}
	})
}
