package rpc

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/base/tracing"
	"github.com/raftsman/raftsman/internal/kafka"
)

// trace begins the span of a Produce, if it is to be traced: in the context, for
// those that the request goes to.
func (g *Gateway) trace(ctx context.Context, req *connect.Request[v1.ProduceRequest]) (context.Context, func(error)) {
	parent := tracing.FromHTTP(req.Header())
	if !g.tracer.Samples(parent) {
		if parent.IsValid() { // the others are not to decide anew
			ctx = trace.ContextWithRemoteSpanContext(ctx, parent)
		}
		return ctx, func(error) {}
	}
	span := g.tracer.Start(parent, trace.SpanKindServer, "http gateway produce", time.Now(),
		trace.WithAttributes(attribute.String("topic", req.Msg.Topic), attribute.Int("records", len(req.Msg.Records))))
	return trace.ContextWithSpan(ctx, span.Span), func(err error) {
		if err != nil {
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
}

// encode encodes a request to the own Kafka server; a Produce with its span. It returns nil if a
// string exceeds kafka.MaxString.
func encode(ctx context.Context, b []byte, req kmsg.Request) []byte {
	const clientID = "http"
	if span := trace.SpanContextFromContext(ctx); span.IsValid() {
		if p, ok := req.(*kmsg.ProduceRequest); ok {
			return append(b, slices.Concat(kafka.ProduceFrame(p, clientID, span)...)...)
		}
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(b, req, 0)
}
