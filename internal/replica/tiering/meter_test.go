package tiering

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func counted(v *prometheus.CounterVec, operation string) float64 {
	var m dto.Metric
	_ = v.WithLabelValues(operation).Write(&m) // a counter does not fail
	return m.GetCounter().GetValue()
}

func TestMeterCounts(t *testing.T) {
	m := NewMeter()
	inner := faulty.Wrap(objstore.Dir(vfs.NewMem(), "/bucket"))
	ctx, store, data := t.Context(), m.Wrap(inner), []byte("12345")
	err := errors.Join(store.Put(ctx, "p/a", data), store.Upload(ctx, "p/b", io.NewSectionReader(bytes.NewReader(data), 0, 5), md5.Sum(data)), store.ReadRange(ctx, "p/b", data[:2], 1))
	if err != nil {
		t.Fatal(err)
	}
	// Only the last of these failures is the store's.
	_, _ = store.Get(ctx, "p/missing", 9)
	_ = store.List(ctx, "p/", func(string, int64) error { return io.EOF })
	inner.Set(faulty.Faults{Down: true})
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_ = store.Delete(cancelled, "p/a")
	expired, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	_ = store.Delete(expired, "p/a")
	_ = store.Delete(ctx, "p/a")
	for op, want := range map[string][3]float64{"put": {2, 0, 10}, "get": {2, 0, 2}, "list": {1, 0, 0}, "delete": {3, 1, 0}} {
		got := [3]float64{counted(m.requests, op), counted(m.errors, op), counted(m.bytes, op)}
		if got != want {
			t.Errorf("%s: requests, errors and bytes are %v, want %v", op, got, want)
		}
	}
}

// tricklingStore reads a byte of an upload each second, and then hangs for an hour.
type tricklingStore struct{ objstore.Store }

func (tricklingStore) Upload(_ context.Context, _ string, data *io.SectionReader, _ [md5.Size]byte) (err error) {
	for ; err == nil; time.Sleep(time.Second) {
		_, err = data.Read(make([]byte, 1))
	}
	time.Sleep(time.Hour)
	return nil
}

func TestMeterTellsHangingFromSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter()
		store := m.Wrap(tricklingStore{objstore.Dir(vfs.NewMem(), "/bucket")})
		go store.Upload(t.Context(), "p/a.log", io.NewSectionReader(bytes.NewReader(make([]byte, 600)), 0, 600), [md5.Size]byte{})
		for _, step := range []struct {
			after time.Duration
			hangs bool
		}{{10 * time.Minute, false}, {hangAfter, true}, {time.Hour, false}} {
			time.Sleep(step.after)
			if all := m.Hanging(); (len(all) == 1 && strings.HasSuffix(all[0].Cause, "/bucket/p/a.log")) != step.hangs {
				t.Errorf("after %v more: %v", step.after, all)
			}
		}
	})
}
