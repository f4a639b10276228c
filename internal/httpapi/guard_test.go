package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/raftsman/raftsman/internal/security/guard"
)

func TestGuard(t *testing.T) {
	opts := Options{Hosts: guard.Named([]string{"node.example"}, func() string { return "" })}
	handler := guarded(opts, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		method, url, header, value string
		passes                     bool
	}{
		{"POST", "http://10.0.0.1/cluster/verify", "", "", true},
		{"POST", "http://10.0.0.1/cluster/verify", "Origin", "http://other.example", false},
		{"POST", "http://10.0.0.1/a/future/route", "Sec-Fetch-Site", "cross-site", false},
		{"GET", "http://other.example/cluster/view", "", "", false},
		{"GET", "http://other.example/debug/pprof/heap", "", "", false},
		{"GET", "http://other.example/cluster.json", "User-Agent", "Mozilla/5.0", false},
		{"GET", "http://balancer.example/metrics", "User-Agent", "Prometheus/3", true},
		{"GET", "http://balancer.example/cluster/view", guard.HeaderProgram, "raftsman", true},
		{"GET", "http://node.example:8080/cluster/view", "User-Agent", "Mozilla/5.0", true},
		{"GET", "http://other.example/healthz", "User-Agent", "Mozilla/5.0", true},
	} {
		req, answer := httptest.NewRequest(c.method, c.url, nil), httptest.NewRecorder()
		if c.header != "" {
			req.Header.Set(c.header, c.value)
		}
		if handler.ServeHTTP(answer, req); (answer.Code == http.StatusOK) != c.passes {
			t.Errorf("%+v: status %d", c, answer.Code)
		}
	}
}

func TestLinksFromOtherSites(t *testing.T) {
	f := func(method, url, mode string, passes bool) {
		t.Helper()
		req := httptest.NewRequest(method, url, nil)
		req.Header.Set("Sec-Fetch-Site", "cross-site")
		req.Header.Set("Sec-Fetch-Mode", mode)
		if no := refuse(Options{}, req); (no == nil) != passes {
			t.Errorf("refusal: %v", no)
		}
	}
	f("GET", "http://localhost/health.json", "navigate", true)
	f("GET", "http://localhost/metrics", "navigate", true)
	f("GET", "http://localhost/health.json", "no-cors", false)
	f("POST", "http://localhost/ops", "navigate", false)
	f("GET", "http://other.example/health.json", "navigate", false)
	f("GET", "http://localhost/debug/pprof/profile", "navigate", false)
}
