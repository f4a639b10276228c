package rpc

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// another starts a node that speaks HTTP as nodes do with each other, and returns its address.
func another(t *testing.T, answer http.HandlerFunc) string {
	t.Helper()
	node := httptest.NewUnstartedServer(answer)
	node.Config.Protocols = new(http.Protocols)
	node.Config.Protocols.SetUnencryptedHTTP2(true)
	node.Start()
	t.Cleanup(node.Close)
	return node.Listener.Addr().String()
}

// A request that changes something goes to one node, also when that one is lost with it; one
// that reads goes on to the next.
func TestProxySendsChangesOnce(t *testing.T) {
	p, err := NewProxy(ProxyOptions{Seeds: func(context.Context) ([]string, error) { return nil, nil }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.transport.CloseIdleConnections()
	var asked atomic.Int32
	for range 2 {
		p.nodes[another(t, func(http.ResponseWriter, *http.Request) {
			asked.Add(1)
			panic(http.ErrAbortHandler)
		})] = &target{up: true, fit: true}
	}
	for path, want := range map[string]int32{raftsmanv1connect.RecordServiceProduceProcedure: 1, raftsmanv1connect.RecordServiceFetchProcedure: 2} {
		asked.Store(0)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1"+path, strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		if p.Handler().ServeHTTP(w, r); w.Code != http.StatusServiceUnavailable || asked.Load() != want {
			t.Errorf("%s: %d nodes were asked, status %d", path, asked.Load(), w.Code)
		}
	}
}

func TestProxyUsesUnreadyNodesOnlyIfNoneIsReady(t *testing.T) {
	var ready atomic.Bool
	node := func(name string) string {
		return another(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" && (name != "recovers" || !ready.Load()) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			w.Write([]byte(name))
		})
	}
	seeds := []string{node("unready"), node("recovers")}
	p, err := NewProxy(ProxyOptions{Seeds: func(context.Context) ([]string, error) { return seeds, nil }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.transport.CloseIdleConnections()
	for _, want := range []string{"", "recovers", "recovers"} {
		ready.Store(want != "")
		p.look(t.Context())
		w := httptest.NewRecorder()
		p.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1/health.json", nil))
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("got %d %q, want a response from %q", w.Code, w.Body, want)
		}
	}
}

func TestProxyUsesItsLastNodeAfterAFailedProbe(t *testing.T) {
	var probes atomic.Int32
	seeds := []string{another(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && probes.Add(1) > 1 {
			panic(http.ErrAbortHandler)
		}
	})}
	p, err := NewProxy(ProxyOptions{Seeds: func(context.Context) ([]string, error) { return seeds, nil }, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	defer p.transport.CloseIdleConnections()
	p.look(t.Context())
	p.look(t.Context())
	w := httptest.NewRecorder()
	p.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1/health.json", nil))
	if p.Ready() == nil || w.Code != http.StatusOK {
		t.Errorf("the gateway's readiness is %v, and the request got %d %q", p.Ready(), w.Code, w.Body)
	}
}

// One look finds a new node and probes it, so the gateway needs the old ones no longer.
func TestProxyFindsNewNodesBesideASilentOne(t *testing.T) {
	t.Parallel()
	added := another(t, func(http.ResponseWriter, *http.Request) {})
	seeds := []string{
		another(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }),
		another(t, func(w http.ResponseWriter, _ *http.Request) {
			expect.NoError(t, json.NewEncoder(w).Encode(map[string][]cluster.Node{"nodes": {{HTTP: added, State: cluster.StateReady}}}))
		}),
	}
	p, err := NewProxy(ProxyOptions{Seeds: func(context.Context) ([]string, error) { return seeds, nil }, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	defer p.transport.CloseIdleConnections()
	p.look(t.Context())
	if found := p.nodes[added]; found == nil || !found.up {
		t.Errorf("the new node is %+v", found)
	}
}
