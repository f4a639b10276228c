package tiering

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// hangAfter is how long a request may make no progress before it is reported. Nothing interrupts a
// request to a directory whose mount hangs, so that never becomes a Problem.
const hangAfter = 30 * time.Second

// stuckAfter is when the nodes try a request like it, to find out whether it hangs only here.
const stuckAfter = 5 * time.Second

// A Meter measures a node's requests to its store.
type Meter struct {
	requests, errors, bytes *prometheus.CounterVec
	seconds                 *prometheus.HistogramVec

	mu      sync.Mutex
	running map[*meteredRequest]struct{}
}

type meteredRequest struct {
	store             *meteredStore
	operation, object string
	began             time.Time
	waitsSince        time.Time // zero while it does not wait for the store; Meter.mu guards it
}

// NewMeter returns a Meter, whose metrics have no series until Wrap is called.
func NewMeter() *Meter {
	labels := []string{"operation"}
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "raftsman_tiered_" + name, Help: help}, labels)
	}
	return &Meter{
		requests: counter("requests_total", "Requests to tiered storage: get, put, list or delete. A listing counts once, whatever its length."),
		errors:   counter("request_errors_total", "Requests to tiered storage that failed or timed out. A missing or corrupt object does not count."),
		bytes:    counter("request_bytes_total", "Bytes that successful requests read from or wrote to tiered storage."),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "raftsman_tiered_request_seconds", Help: "Duration of requests to tiered storage, including the transfer.",
			Buckets: []float64{0.005, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 30, 120},
		}, labels),
		running: make(map[*meteredRequest]struct{}),
	}
}

// Register registers the metrics.
func (m *Meter) Register(r prometheus.Registerer) error {
	return metricset.Register(r, m.requests, m.errors, m.bytes, m.seconds)
}

// Wrap returns a store whose requests are measured.
func (m *Meter) Wrap(store objstore.Store) objstore.Store {
	for _, operation := range []string{"get", "put", "list", "delete"} {
		m.requests.WithLabelValues(operation)
		m.errors.WithLabelValues(operation)
	}
	return &meteredStore{store, m}
}

// Hanging returns the requests that have made no progress for hangAfter.
func (m *Meter) Hanging() (all []jobs.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for r := range m.running {
		if waited := time.Since(r.waitsSince); !r.waitsSince.IsZero() && waited >= hangAfter {
			request := fmt.Sprintf("%s %s/%s", r.operation, r.store, r.object)
			all = append(all, jobs.Problem{Kind: *jobs.StoreHanging, Cause: request, Seconds: int64(waited.Seconds())})
		}
	}
	return all
}

// Stuck returns the reads and writes that have made no progress for stuckAfter, as problems without a partition.
func (m *Meter) Stuck() (all []Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for r := range m.running {
		op, known := map[string]Operation{"get": Reading, "put": Uploading}[r.operation]
		if known && !r.waitsSince.IsZero() && time.Since(r.waitsSince) >= stuckAfter {
			all = append(all, Problem{Operation: op, Err: objectError{context.DeadlineExceeded, r.object}, Since: r.waitsSince})
		}
	}
	return all
}

type meteredStore struct {
	objstore.Store
	meter *Meter
}

func (s *meteredStore) begin(operation, object string) *meteredRequest {
	now := time.Now()
	r := &meteredRequest{s, operation, object, now, now}
	s.meter.mu.Lock()
	defer s.meter.mu.Unlock()
	s.meter.running[r] = struct{}{}
	return r
}

func (r *meteredRequest) waitFrom(t time.Time) {
	r.store.meter.mu.Lock()
	defer r.store.meter.mu.Unlock()
	r.waitsSince = t
}

// end counts the request, and returns err.
func (r *meteredRequest) end(ctx context.Context, bytes int64, err error) error {
	m := r.store.meter
	m.mu.Lock()
	delete(m.running, r)
	m.mu.Unlock()
	if err == errors.ErrUnsupported { // single deletions follow, and count
		return err
	}
	m.requests.WithLabelValues(r.operation).Inc()
	m.seconds.WithLabelValues(r.operation).Observe(time.Since(r.began).Seconds())
	impatient := ctx.Err() != nil && time.Since(r.began) < stuckAfter // a short deadline says nothing about the store
	switch {
	case err == nil && bytes > 0:
		m.bytes.WithLabelValues(r.operation).Add(float64(bytes))
	case err == nil, r.operation == "get" && isLost(err), errors.Is(ctx.Err(), context.Canceled), impatient:
	default:
		m.errors.WithLabelValues(r.operation).Inc()
	}
	return err
}

func (s *meteredStore) Put(ctx context.Context, name string, data []byte) error {
	r := s.begin("put", name)
	return r.end(ctx, int64(len(data)), s.Store.Put(ctx, name, data))
}

func (s *meteredStore) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	r := s.begin("put", name)
	return r.end(ctx, data.Size(), s.Store.Upload(ctx, name, io.NewSectionReader(uploadBody{data, r}, 0, data.Size()), sum))
}

// uploadBody counts each read as progress of its request.
type uploadBody struct {
	data    io.ReaderAt
	request *meteredRequest
}

func (b uploadBody) ReadAt(p []byte, pos int64) (int, error) {
	b.request.waitFrom(time.Now())
	return b.data.ReadAt(p, pos)
}

func (s *meteredStore) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	r := s.begin("get", name)
	b, err := s.Store.Get(ctx, name, limit)
	return b, r.end(ctx, int64(len(b)), err)
}

func (s *meteredStore) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	r := s.begin("get", name)
	return r.end(ctx, int64(len(buf)), s.Store.ReadRange(ctx, name, buf, pos))
}

func (s *meteredStore) List(ctx context.Context, prefix string, each func(string, int64) error) error {
	r := s.begin("list", prefix)
	var stopped error
	err := s.Store.List(ctx, prefix, func(name string, bytes int64) error {
		r.waitFrom(time.Time{})
		stopped = each(name, bytes)
		r.waitFrom(time.Now())
		return stopped
	})
	if stopped != nil { // by the caller, not the store
		_ = r.end(ctx, 0, nil)
		return err
	}
	return r.end(ctx, 0, err)
}

func (s *meteredStore) Delete(ctx context.Context, name string) error {
	r := s.begin("delete", name)
	return r.end(ctx, 0, s.Store.Delete(ctx, name))
}

// DeleteBulk implements objstore.BulkDeleter. The request counts as failed if any of its objects does.
func (s *meteredStore) DeleteBulk(ctx context.Context, names []string) (map[string]error, error) {
	r := s.begin("delete", names[0])
	results, err := objstore.DeleteBulk(ctx, s.Store, names)
	failure := err
	for _, name := range names {
		failure = cmp.Or(failure, results[name])
	}
	_ = r.end(ctx, 0, failure)
	return results, err
}

// Unwrap lets the functions of objstore find the directory or bucket.
func (s *meteredStore) Unwrap() objstore.Store { return s.Store }
