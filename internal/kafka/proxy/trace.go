package proxy

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/raftsman/raftsman/internal/base/tracing"
	"github.com/raftsman/raftsman/internal/kafka"
)

// trace begins the span of a Produce; nil if it is not traced.
func (g *Gateway) trace(call *kafka.Call) *tracing.Span {
	if !g.opts.Tracer.Samples(call.Parent()) {
		return nil
	}
	span := g.opts.Tracer.Start(call.Parent(), trace.SpanKindServer, "kafka gateway produce", call.Started())
	return &span
}

// endTrace ends it, when the answer is known.
func (op *produceOp) endTrace() {
	if op.span == nil {
		return
	}
	for i := range op.resp.Topics {
		for _, p := range op.resp.Topics[i].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				op.span.SetStatus(codes.Error, err.Error())
			}
		}
	}
	op.span.End()
}

// traceHop begins the span of what one node is sent, which is told of it.
func (op *produceOp) traceHop(node int32, batches int) *tracing.Span {
	if op.span == nil {
		return nil
	}
	hop := op.span.Part("forward", time.Now(), trace.WithSpanKind(trace.SpanKindClient),
		trace.WithAttributes(attribute.Int("node", int(node)), attribute.Int("partitions", batches)))
	return &hop
}

func endHop(hop *tracing.Span, err error) {
	if hop == nil {
		return
	}
	if err != nil {
		hop.SetStatus(codes.Error, err.Error())
	}
	hop.End()
}
