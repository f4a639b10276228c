package testcluster

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// spans is a collector that keeps what it is sent.
type spans struct {
	collector.UnimplementedTraceServiceServer
	mu  sync.Mutex
	all []received
}

type received struct {
	*otlp.Span
	node string
}

// Export implements the collector's service.
func (s *spans) Export(_ context.Context, req *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range req.ResourceSpans {
		for _, scope := range r.ScopeSpans {
			for _, span := range scope.Spans {
				s.all = append(s.all, received{span, attribute(r.Resource.Attributes, "service.instance.id")})
			}
		}
	}
	return &collector.ExportTraceServiceResponse{}, nil
}

func attribute(all []*common.KeyValue, key string) string {
	for _, a := range all {
		if a.Key == key {
			if s, ok := a.Value.Value.(*common.AnyValue_StringValue); ok {
				return s.StringValue
			}
			return fmt.Sprint(a.Value.GetIntValue())
		}
	}
	return ""
}

func startCollector(t *testing.T) (*spans, string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, server := &spans{}, grpc.NewServer()
	collector.RegisterTraceServiceServer(server, s)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, "http://" + ln.Addr().String()
}

// path waits for a span that has these names above it, and returns them all, the
// outermost first. Those of before are left out.
func (s *spans) path(t *testing.T, known int, names ...string) (found []received) {
	t.Helper()
	testwait.True(t, "the spans "+strings.Join(names, " > "), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, span := range s.all[known:] {
			found = found[:0]
			for i := len(names) - 1; i >= 0 && span.Span != nil && span.Name == names[i]; i-- {
				found = append(found, span)
				up := slices.IndexFunc(s.all, func(o received) bool { return string(o.SpanId) == string(span.ParentSpanId) })
				span = received{}
				if up >= 0 {
					span = s.all[up]
				}
			}
			if len(found) == len(names) {
				slices.Reverse(found)
				return true
			}
		}
		return false
	})
	return found
}

func (s *spans) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}

// A produce through a node that does not lead the partition is one trace over both
// nodes, through the Kafka gateway and over HTTP, and its parts are those of its way.
func TestTraces(t *testing.T) {
	t.Parallel()
	got, endpoint := startCollector(t)
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.TraceEndpoint, cfg.TraceSample, cfg.KafkaGatewayAddr = endpoint, 1, "127.0.0.1:0"
	})
	adm := kadm.NewClient(c.Client())
	if _, err := adm.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	var leader int32
	testwait.True(t, "a leader", func() bool { leader = detail(t, adm, "t").Leader; return leader > 0 })
	other := c.Member(leader%3 + 1).Node
	here, there := fmt.Sprint(other.ID()), fmt.Sprint(leader)

	known := got.count()
	client, err := kgo.NewClient(kgo.SeedBrokers(other.KafkaGatewayAddr()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const traceID, spanID = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	header := kgo.RecordHeader{Key: "traceparent", Value: []byte("00-" + traceID + "-" + spanID + "-01")}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v"), Headers: []kgo.RecordHeader{header}}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, last := range []string{"queue", "fsync", "replicate"} {
		way := got.path(t, known, "kafka gateway produce", "forward", "produce", "append", last)
		if way[0].node != here || way[1].node != here || way[2].node != there || way[4].node != there {
			t.Errorf("the spans come from nodes %s, %s and %s, want %s, %s and %s", way[0].node, way[1].node, way[2].node, here, here, there)
		}
		for i, span := range way[1:] {
			if string(span.TraceId) != string(way[0].TraceId) {
				t.Errorf("%s is of another trace", span.Name)
			}
			if span.StartTimeUnixNano < way[i].StartTimeUnixNano || span.EndTimeUnixNano < span.StartTimeUnixNano || i > 1 && span.EndTimeUnixNano > way[i].EndTimeUnixNano {
				t.Errorf("%s is not within %s", span.Name, way[i].Name)
			}
		}
		part := way[3]
		for key, want := range map[string]string{"topic": "t", "partition": "0", "records": "1", "offset": "0"} {
			if value := attribute(part.Attributes, key); value != want {
				t.Errorf("%s is %q, want %q", key, value, want)
			}
		}
		if attribute(part.Attributes, "bytes") < "1" {
			t.Errorf("%v", part.Attributes)
		}
		if len(part.Links) != 1 || hex.EncodeToString(part.Links[0].TraceId) != traceID || hex.EncodeToString(part.Links[0].SpanId) != spanID {
			t.Errorf("it is linked to %v, not to its producer's span", part.Links)
		}
	}
	got.path(t, known, "produce", "respond")

	produce := func(flags string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+other.HTTPAddr()+"/raftsman.v1.RecordService/Produce",
			strings.NewReader(`{"topic": "t", "records": [{"value": "dg=="}, {"value": "dw=="}]}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Traceparent", "00-"+traceID+"-"+spanID+"-"+flags)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s %v", resp.Status, body, err)
		}
	}
	known = got.count()
	produce("00") // its sender does not want it traced
	produce("01")
	way := got.path(t, known, "http gateway produce", "http gateway produce", "produce", "append", "replicate")
	if way[0].node != here || way[1].node != there || way[2].node != there {
		t.Errorf("the spans come from nodes %s, %s and %s", way[0].node, way[1].node, way[2].node)
	}
	if hex.EncodeToString(way[0].TraceId) != traceID || hex.EncodeToString(way[0].ParentSpanId) != spanID {
		t.Errorf("the trace is %x below %x, not the client's", way[0].TraceId, way[0].ParentSpanId)
	}
	if records := attribute(way[3].Attributes, "records"); records != "2" {
		t.Errorf("%s records", records)
	}
	got.mu.Lock()
	defer got.mu.Unlock()
	appends := 0
	for _, span := range got.all[known:] {
		if span.Name == "append" {
			appends++
		}
	}
	if appends != 1 {
		t.Errorf("%d appends were traced, want 1", appends)
	}
}
