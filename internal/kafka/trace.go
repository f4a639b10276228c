package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/raftsman/raftsman/internal/base/tracing"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/record"
)

// A Produce that is traced notes times as it goes by. Its spans are made once the
// answer has left:
//
//	produce          from the request's last byte to the answer's
//	  append         of each partition, until it is committed or refused
//	    queue        until raft has an entry with the batch
//	    fsync        of the leader's log, which other partitions may share
//	    replicate    until a majority has it on disk, and it is applied
//	  respond        from the last partition's outcome on

// producedTrace is nil for a request that is not traced.
type producedTrace struct {
	parts   []tracedPart
	settled time.Time // the last one
}

type tracedPart struct {
	topic          string // "": it was refused before it was looked at
	partition      int32
	bytes, records int
	from           trace.SpanContext // of the first record's producer
	began, settled time.Time
}

func (s *Server) traceProduce(x *exchange, parts int) *producedTrace {
	if !s.opts.Tracer.Samples(x.parentSpan()) {
		return nil
	}
	return &producedTrace{parts: make([]tracedPart, parts)}
}

// begin is called before a batch is handed over.
func (t *producedTrace) begin(i int, topic string, p *kmsg.ProduceRequestTopicPartition) {
	if t == nil {
		return
	}
	t.parts[i] = tracedPart{topic: topic, partition: p.Partition, bytes: len(p.Records), records: int(record.Batch(p.Records).NumRecords()), from: producer(p.Records), began: time.Now()}
}

// producer is the span that the first record's producer was in, if its headers say
// so. It is not looked for in what is compressed.
func producer(b record.Batch) (from trace.SpanContext) {
	if b[batchAttributesAt+1]&codecMask != 0 {
		return from
	}
	// A batch that is damaged is refused by its partition.
	_ = record.WholeRecords(b, func(r record.Record) bool {
		r.Headers(func(key string, value []byte) {
			if sc, ok := tracing.FromRecord(key, value); ok {
				from = sc
			}
		})
		return false
	})
	return from
}

// settle is called with the request's lock held.
func (t *producedTrace) settle(i int) {
	if t != nil {
		t.settled = time.Now()
		t.parts[i].settled = t.settled
	}
}

// endTrace makes the spans of a request whose answer has left.
func (x *exchange) endTrace(now time.Time) {
	op := x.produce.Load()
	if op == nil || op.trace == nil {
		return
	}
	s, t := op.s, op.trace
	span := s.opts.Tracer.Start(x.parentSpan(), trace.SpanKindServer, "produce", x.started, trace.WithAttributes(
		attribute.Int("bytes", x.size), attribute.String("listener", x.conn.listener), attribute.Int("acks", int(op.req.Acks))))
	for i := range t.parts {
		if t.parts[i].topic != "" {
			s.endPart(span, &t.parts[i], &op.parts[i].res, now)
		} else if err := op.parts[i].res.Err; err != nil {
			span.SetStatus(codes.Error, err.Error())
		}
	}
	if !t.settled.IsZero() {
		span.Child("respond", t.settled, now)
	}
	span.End(trace.WithTimestamp(now))
}

func (s *Server) endPart(span tracing.Span, p *tracedPart, res *backend.AppendResult, now time.Time) {
	if p.settled.IsZero() { // the client's time was up
		p.settled = now
	}
	opts := []trace.SpanStartOption{trace.WithAttributes(
		attribute.String("topic", p.topic), attribute.Int("partition", int(p.partition)),
		attribute.Int("bytes", p.bytes), attribute.Int("records", p.records), attribute.Int64("offset", res.BaseOffset))}
	if p.from.IsValid() {
		opts = append(opts, trace.WithLinks(trace.Link{SpanContext: p.from}))
	}
	part := span.Part("append", p.began, opts...)
	defer part.End(trace.WithTimestamp(p.settled))
	if res.Err != nil {
		part.SetStatus(codes.Error, res.Err.Error())
		span.SetStatus(codes.Error, "a partition has refused its batch")
		return
	}
	if res.Logged == 0 {
		return
	}
	logged := time.Unix(0, res.Logged)
	part.Child("queue", p.began, logged)
	if s.opts.Synced != nil {
		if began, ended, ok := s.opts.Synced(logged); ok && !ended.After(p.settled) {
			part.Child("fsync", began, ended)
			logged = ended
		}
	}
	part.Child("replicate", logged, p.settled)
}

func (x *exchange) parentSpan() trace.SpanContext {
	if x.parent == nil {
		return trace.SpanContext{}
	}
	return *x.parent
}

// declined is the parent of requests that others have decided not to trace.
var declined = trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{1}})

// keep takes the place in memory that others need not have.
func keep(sc trace.SpanContext) *trace.SpanContext { return &sc }

// readParent looks for the span that a gateway has sent the request in. The tags are
// well formed.
func (x *exchange) readParent(tags []byte) {
	if len(tags) < tracing.TagLen {
		return
	}
	n, k := kbin.Uvarint(tags)
	for tags = tags[k:]; n > 0; n-- {
		tag, k := kbin.Uvarint(tags)
		size, j := kbin.Uvarint(tags[k:])
		value := tags[k+j:][:size]
		if tag == tracing.HeaderTag {
			switch sc := tracing.FromTag(value); {
			case sc.IsSampled():
				x.parent = keep(sc)
			case sc.IsValid():
				x.parent = &declined
			}
		}
		tags = tags[k+j:][size:]
	}
}

// headerTags ends a request's header.
func (e *encoder) headerTags(span trace.SpanContext) {
	if !e.flexible || !span.IsValid() {
		e.noTags()
		return
	}
	e.tags(1)
	e.b = append(kbin.AppendUvarint(e.b, tracing.HeaderTag), tracing.TagLen)
	e.b = tracing.AppendTag(e.b, span)
}
