package tracing

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// HeaderTag is the tag of a Kafka request's header (from the version on that has
// tags) in which a gateway tells a node of the span that the request belongs to.
// Whoever does not know it skips it.
const HeaderTag = 20_024

// TagLen is the length of its value: the ids of trace and span, and the flags, as in
// W3C's traceparent.
const TagLen = 16 + 8 + 1

// AppendTag appends the value of a HeaderTag.
func AppendTag(b []byte, sc trace.SpanContext) []byte {
	traceID, spanID := sc.TraceID(), sc.SpanID()
	return append(append(append(b, traceID[:]...), spanID[:]...), byte(sc.TraceFlags()))
}

// FromTag reads the value of a HeaderTag. Anything else gives an invalid context.
func FromTag(b []byte) trace.SpanContext {
	if len(b) != TagLen {
		return trace.SpanContext{}
	}
	return trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID(b[:16]), SpanID: trace.SpanID(b[16:24]), TraceFlags: trace.TraceFlags(b[24]), Remote: true,
	})
}

// header is where W3C's trace context is, in HTTP and in records.
const header = "traceparent"

// FromHTTP reads W3C's traceparent.
func FromHTTP(h http.Header) trace.SpanContext {
	if h.Get(header) == "" {
		return trace.SpanContext{}
	}
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(h)))
}

// ToHTTP writes it.
func ToHTTP(h http.Header, sc trace.SpanContext) {
	propagation.TraceContext{}.Inject(trace.ContextWithSpanContext(context.Background(), sc), propagation.HeaderCarrier(h))
}

// FromRecord reads a record's header, if it is W3C's traceparent.
func FromRecord(key string, value []byte) (trace.SpanContext, bool) {
	if key != header {
		return trace.SpanContext{}, false
	}
	sc := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{header: string(value)}))
	return sc, sc.IsValid()
}
