package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestMetricsNameOnlyWhatTheCallerMayDescribe(t *testing.T) {
	registry := prometheus.NewRegistry()
	_, err := newMetrics(registry, nil)
	expect.NoError(t, err)
	for name, labels := range map[string]prometheus.Labels{
		"a": {"topic": "news"}, "b": {"topic": "secret"}, "c": {"topic": "(others)"},
		"d": {"topic": "news", "group": "readers"}, "e": {"topic": "news", "group": "spies"}, "f": {"topic": "news", "group": "readers…0a"},
		"g": {"partition": "secret/0"}, "h": {"partition": "shard 1"}, "i": {"mirror": "east"},
	} {
		registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: name, ConstLabels: labels}))
	}
	allow := func(principal string, kind auth.ResourceType, prefix string) auth.ACL {
		return auth.ACL{Permission: auth.Allow, Principal: principal, Host: "*", Operation: auth.Describe, Type: kind, Name: prefix, Pattern: auth.Prefixed}
	}
	policy := auth.NewPolicy(nil, []auth.ACL{
		allow("User:*", auth.TopicType, "news"), allow("User:ops", auth.GroupType, "readers"), allow("User:ops", auth.ClusterType, auth.ClusterName),
	}, nil)
	quiet := slog.New(slog.DiscardHandler)
	gate, err := access.New(access.Options{Policy: func() *auth.Policy { return policy }, SuperUsers: []string{"User:root"}, Now: time.Now, Logger: quiet})
	expect.NoError(t, err)

	f := func(user string, public bool, wantShown, wantHidden string) {
		t.Helper()
		r := httptest.NewRequestWithContext(auth.WithCaller(t.Context(), auth.Caller{Principal: user}), http.MethodGet, "/metrics", nil)
		w := httptest.NewRecorder()
		opts := Options{Clients: fair.NewTable(), Gatherer: registry, Access: access.HTTP{Gate: gate}, PublicMetrics: public, Logger: quiet}
		owner.Watch(opts.Clients, nil, scrapes(opts)).ServeHTTP(w, r)
		shown := strings.Join(regexp.MustCompile(`(?m)^[a-i]\b`).FindAllString(w.Body.String(), -1), "")
		if shown != wantShown || !strings.Contains(w.Body.String(), "\n"+hiddenSeries+" "+wantHidden+"\n") {
			t.Errorf("want the series %s, and %s hidden ones:\n%s", wantShown, wantHidden, w.Body)
		}
	}
	f("User:root", false, "abcdefghi", "0")
	f("User:ops", false, "acdhi", "4")
	f(auth.Anonymous, true, "ch", "7") // an ACL for all users is none for strangers
}
