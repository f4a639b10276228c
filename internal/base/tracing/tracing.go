// Package tracing sends traces of requests to an OpenTelemetry collector.
//
// A nil *Tracer traces nothing. Whether a request is traced is decided before
// anything is made for it, so that one that is not costs nothing: from then on its
// spans are made by the official SDK.
package tracing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

// closeLimit is what Close takes for spans that were not sent yet.
const closeLimit = 2 * time.Second

// Config of a Tracer.
type Config struct {
	// Endpoint is the collector's OTLP address for gRPC: http://HOST:PORT, or https.
	Endpoint string
	// Sample is the part of requests that are traced, 0 to 1, of those that do not
	// belong to a trace already.
	Sample float64

	Cluster string
	Node    int32 // 0: a gateway that is no node
	Version string
	Logger  *slog.Logger
	Board   *jobs.Board
}

// Tracer makes spans. It is safe for concurrent use.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
	below    uint64 // of 2^63: a request whose number is below it is traced
}

// CheckEndpoint says what is wrong with an endpoint.
func CheckEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || u.Hostname() == "" || u.Path != "" && u.Path != "/" || u.User != nil {
		return errors.New("use http://HOST:PORT or https://HOST:PORT of a collector that takes OTLP over gRPC, 4317 as a rule")
	}
	return nil
}

// New makes a tracer. The collector need not be there: what can't be sent is
// dropped.
func New(cfg Config) (*Tracer, error) {
	if err := CheckEndpoint(cfg.Endpoint); err != nil {
		return nil, fmt.Errorf("trace endpoint %q: %w", cfg.Endpoint, err)
	}
	exporter, err := otlptracegrpc.New(context.Background(), otlptracegrpc.WithEndpointURL(cfg.Endpoint))
	if err != nil {
		return nil, fmt.Errorf("trace endpoint %q: %w", cfg.Endpoint, err)
	}
	attrs := []attribute.KeyValue{
		attribute.String("service.name", "raftsman"), attribute.String("service.version", cfg.Version), attribute.String("raftsman.cluster", cfg.Cluster),
	}
	if cfg.Node > 0 {
		attrs = append(attrs, attribute.String("service.instance.id", strconv.Itoa(int(cfg.Node))))
	}
	t := &Tracer{
		// Sample has decided when a span is started.
		provider: sdk.NewTracerProvider(sdk.WithSampler(sdk.AlwaysSample()), sdk.WithResource(resource.NewSchemaless(attrs...)),
			sdk.WithBatcher(&told{SpanExporter: exporter, log: cfg.Logger, board: cfg.Board, endpoint: cfg.Endpoint}, sdk.WithBatchTimeout(time.Second))),
		below: uint64(min(max(cfg.Sample, 0), 1) * (1 << 63)),
	}
	t.tracer = t.provider.Tracer("github.com/raftsman/raftsman")
	return t, nil
}

// Close sends what is left, for a short while.
func (t *Tracer) Close() error {
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	// A collector that is away has been reported, and keeps no node from ending.
	if err := t.provider.Shutdown(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// Samples says whether a request is to be traced: as whoever sent it has decided,
// if it comes from a trace, else by chance.
func (t *Tracer) Samples(from trace.SpanContext) bool {
	switch {
	case t == nil:
		return false
	case from.IsValid():
		return from.IsSampled()
	}
	return rand.Uint64()&math.MaxInt64 < t.below
}

// Start begins a span of a request that is sampled, at a time.
func (t *Tracer) Start(from trace.SpanContext, kind trace.SpanKind, name string, at time.Time, opts ...trace.SpanStartOption) Span {
	ctx := context.Background()
	if from.IsValid() {
		ctx = trace.ContextWithRemoteSpanContext(ctx, from)
	}
	ctx, span := t.tracer.Start(ctx, name, append(opts, trace.WithSpanKind(kind), trace.WithTimestamp(at))...)
	return Span{t: t, ctx: ctx, Span: span}
}

// Span is one that was started.
type Span struct {
	trace.Span
	t   *Tracer
	ctx context.Context
}

// Context is what others are told of the span; invalid of nil.
func (s *Span) Context() trace.SpanContext {
	if s == nil {
		return trace.SpanContext{}
	}
	return s.SpanContext()
}

// Part begins a part of the span, at a time.
func (s Span) Part(name string, from time.Time, opts ...trace.SpanStartOption) Span {
	ctx, span := s.t.tracer.Start(s.ctx, name, append(opts, trace.WithTimestamp(from))...)
	return Span{t: s.t, ctx: ctx, Span: span}
}

// Child adds a part that has a beginning and an end.
func (s Span) Child(name string, from, to time.Time) {
	if to.Before(from) {
		to = from
	}
	s.Part(name, from).End(trace.WithTimestamp(to))
}

// told logs when the collector is lost, and when it is back.
type told struct {
	sdk.SpanExporter
	log      *slog.Logger
	board    *jobs.Board
	endpoint string
	lost     atomic.Bool
}

// ExportSpans implements sdk.SpanExporter. The SDK would print errors by itself.
func (e *told) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	jobs.Traces.Note(e.board, nil, err)
	if e.lost.Swap(err != nil) == (err != nil) {
		return nil
	}
	if err != nil {
		e.log.Warn("cannot send traces; dropping them", "do", "check the collector at --trace-endpoint", "endpoint", e.endpoint, "err", err)
		return nil
	}
	e.log.Info("traces are sent again", "endpoint", e.endpoint)
	return nil
}
