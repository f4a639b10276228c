package compat

import (
	"fmt"
	"testing"
)

const usesPrometheus = `internal/p: package p; import "github.com/prometheus/client_golang/prometheus"` + "\n"

func TestMetricsFollowHelpers(t *testing.T) {
	facts, err := fixture(t, usesPrometheus+`
		type options struct{ prefix string }
		var node, gateway = options{prefix: "node_"}, options{prefix: "gateway_"}
		func f(o options) {
			opts := func(name string) prometheus.Opts { return prometheus.Opts{Namespace: "r", Subsystem: "net", Name: name} }
			counter := func(name string, labels ...string) { prometheus.NewCounterVec(prometheus.CounterOpts(opts(name)), labels) }
			counter("bytes", "class")
			counter("dials", "result")
			prometheus.NewGauge(prometheus.Opts{Name: o.prefix + "up"})
			prometheus.NewDesc("info", "", []string{"version"}, nil)
		}`).Metrics()
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, facts.Sorted(),
		"metric gateway_up", "metric gateway_up: type gauge",
		"metric info", "metric info: label version",
		"metric node_up", "metric node_up: type gauge",
		"metric r_net_bytes", "metric r_net_bytes: label class", "metric r_net_bytes: type counter",
		"metric r_net_dials", "metric r_net_dials: label result", "metric r_net_dials: type counter")
}

func TestMetricsRejectUnknownNames(t *testing.T) {
	if _, err := fixture(t, usesPrometheus+`func F(name string) { prometheus.NewGauge(prometheus.Opts{Name: name}) }`).Metrics(); err == nil {
		t.Error("a metric with an unknown name was accepted")
	}
}

func TestScrapedMetrics(t *testing.T) {
	facts := Facts{}
	ScrapedMetrics(facts, "n", "# HELP up is=\"1\"\n# TYPE up gauge\nup{node=\"x=\\\"y\\\"\",rack=\"\"} 1\n")
	wantEqual(t, facts.Sorted(), "n: metric up", "n: metric up: label node", "n: metric up: label rack", "n: metric up: type gauge")
}

func TestRoutesFollowHelpers(t *testing.T) {
	routes, err := fixture(t, `internal/p: package p; import "net/http"
		func probe(mux *http.ServeMux, path string) { mux.HandleFunc("OPTIONS "+path, nil) }
		func f(mux *http.ServeMux) {
			probe(mux, "/a")
			for pattern, h := range map[string]func(){"POST /b/{id}": nil, "/c": nil, "/mounted/": nil} { mux.HandleFunc(pattern, h) }
		}`).Routes()
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, []string{fmt.Sprint(routes[:len(routes)-len(standardProcedures)])}, "[GET /c OPTIONS /a POST /b/{id}]")
}

func TestEtcdKeys(t *testing.T) {
	wantEqual(t, fixture(t, `internal/p: package p; import "fmt"
		type keys struct{ base, dir string }
		func (k keys) meta() string { return k.base + "meta" }
		func (k keys) part(topic string, n int) string { return fmt.Sprintf("%sparts/%s/%d", k.base, topic, n) }
		func (k keys) file() string { return k.dir + "log" }`).EtcdKeys().Sorted(),
		"etcd key meta", "etcd key parts/*/*")
	wantEqual(t, []string{KeyShape("/r/ops/drain-3-5f3a"), KeyShape("/r/parts/orders/12")}, "/r/ops/*", "/r/parts/orders/*")
}

func TestParseHelp(t *testing.T) {
	h := ParseHelp(`Lists things.

Usage:
  raftsman topic list NAME [flags]

Aliases:
  list, ls

Examples:
  raftsman topic list

Available Commands:
  all         Everything

Flags:
      --internal        also internal topics, unlike
                        --other does
  -o, --output string   how to show the result (default
                        "table")
      --rate int        bytes per second (default 1KiB)
      --since duration  age (default 1d)
`)
	wantEqual(t, []string{fmt.Sprint(h)}, "{[topic list] [list ls] [all] map[internal:{ bool } output:{o string table} rate:{ int 1024} since:{ duration 24h0m0s}] [raftsman topic list]}")
}
