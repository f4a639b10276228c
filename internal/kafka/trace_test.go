package kafka

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/trace"

	"github.com/raftsman/raftsman/internal/base/tracing"
)

// A request that is not traced costs no allocation: without a tracer, when chance
// says no, and when a gateway has said so.
func TestUntracedIsFree(t *testing.T) {
	never, err := tracing.New(tracing.Config{Endpoint: "http://127.0.0.1:1", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer never.Close()
	parent := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{7}, SpanID: trace.SpanID{8}})
	var told encoder
	told.flexible = true
	told.headerTags(parent)
	req := produceReq("t", [16]byte{}, 0, -1, testBatch(100))
	p := &req.Topics[0].Partitions[0]
	for name, c := range map[string]struct {
		tracer *tracing.Tracer
		tags   []byte
	}{
		"off": {nil, nil}, "by chance": {never, []byte{0}}, "told so": {never, told.b},
	} {
		s := &Server{opts: Options{Tracer: c.tracer}}
		x, op := &exchange{}, &produceOp{s: s, req: req}
		x.produce.Store(op)
		now := time.Now()
		if n := testing.AllocsPerRun(1000, func() {
			x.parent = nil
			x.readParent(c.tags)
			op.trace = s.traceProduce(x, 1)
			op.trace.begin(0, "t", p)
			op.trace.settle(0)
			x.endTrace(now)
		}); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
		if len(c.tags) > 1 && x.parent != &declined {
			t.Errorf("%s: the parent is %v", name, x.parent)
		}
	}
}

// A span goes with a Produce in its header's tags, from the version on that has
// them, and others' tags do not matter.
func TestSpanInHeader(t *testing.T) {
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1, 2, 3}, SpanID: trace.SpanID{4, 5}, TraceFlags: trace.FlagsSampled, Remote: true})
	for v := int16(3); v <= 13; v++ {
		req := produceReq("t", [16]byte{}, 0, -1, testBatch(100))
		req.Version = v
		frame := bytes.Join(ProduceFrame(req, "me", span), nil)[4:]
		_, clientID, tags, body, err := parseHeader(frame, v >= 9)
		if err != nil || string(clientID) != "me" {
			t.Fatal(v, string(clientID), err)
		}
		again := kmsg.NewPtrProduceRequest()
		again.Version = v
		if err := again.ReadFrom(body); err != nil || len(again.Topics) != 1 {
			t.Errorf("version %d: %v", v, err)
		}
		x := &exchange{}
		x.readParent(tags)
		if got := x.parentSpan(); v >= 9 && !got.Equal(span) || v < 9 && got.IsValid() {
			t.Errorf("version %d: %v arrives", v, got)
		}
	}
	other := append([]byte{3, 9, 2, 0, 0}, make([]byte, 40)...) // one of two bytes, then empty ones
	x := &exchange{}
	x.readParent(other)
	if x.parent != nil {
		t.Error("a parent from nowhere")
	}
}
