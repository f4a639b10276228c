package httpapi

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	maxScrapes    = 4 // at once
	scrapeTimeout = 20 * time.Second

	// hiddenSeries is registered as 0, and gets its value for each caller.
	hiddenSeries = "raftsman_http_hidden_series"
)

// scrapes serves the metrics that a caller may see.
func scrapes(opts Options) http.Handler {
	how := promhttp.HandlerOpts{
		ErrorLog:      newErrorLog(opts.Logger, slog.LevelWarn),
		ErrorHandling: promhttp.ContinueOnError, // one bad metric hides no other
	}
	running := opts.Clients.NewPool(fair.HTTPScrapes, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := owner.Of(r.Context())
		gatherer := opts.Gatherer
		if opts.Access.Gate != nil { // a gateway has none, and no metric with a name
			caller := scraper(r, opts)
			gatherer = visibleMetrics{all: gatherer, gate: opts.Access.Gate, caller: caller}
			if caller != nil {
				request.Identify(*caller)
			}
		}
		hold := running.Hold(request.Client(), nil)
		serve := func(w http.ResponseWriter, r *http.Request) {
			if !hold.Seize(1) {
				text(w, http.StatusServiceUnavailable, "too many scrapes are running: try again later")
				return
			}
			defer hold.Release()
			promhttp.HandlerFor(gatherer, how).ServeHTTP(w, r)
		}
		// It buffers the response, so a slow client holds no place.
		http.TimeoutHandler(http.HandlerFunc(serve), scrapeTimeout, "the scrape has taken too long\n").ServeHTTP(w, r)
	})
}

// scraper returns who asks for the metrics, or nil for somebody whom only Options.PublicMetrics admits.
func scraper(r *http.Request, opts Options) *auth.Caller {
	if !opts.PublicMetrics {
		return new(auth.CallerOf(r.Context()))
	}
	if !opts.Access.MayIdentify(r) { // each scrape would count as a failed login
		return nil
	}
	caller, err := opts.Access.Identify(r)
	if err != nil {
		return nil
	}
	return &caller
}

// visibleMetrics leaves out the series whose labels name something that a caller may not describe.
type visibleMetrics struct {
	all    prometheus.Gatherer
	gate   *access.Gate
	caller *auth.Caller // nil: it may describe nothing
}

// Gather implements prometheus.Gatherer.
func (v visibleMetrics) Gather() ([]*dto.MetricFamily, error) {
	all, err := v.all.Gather()
	var visible []*dto.MetricFamily
	hidden := 0
	for _, family := range all {
		shown := &dto.MetricFamily{Name: family.Name, Help: family.Help, Type: family.Type, Unit: family.Unit}
		for _, series := range family.Metric {
			if slices.ContainsFunc(series.Label, v.hides) {
				hidden++
			} else {
				shown.Metric = append(shown.Metric, series)
			}
		}
		if len(shown.Metric) > 0 {
			visible = append(visible, shown)
		}
	}
	for _, family := range visible {
		if family.GetName() == hiddenSeries {
			family.Metric = []*dto.Metric{{Label: family.Metric[0].Label, Gauge: &dto.Gauge{Value: new(float64(hidden))}}}
		}
	}
	return visible, err
}

// hides knows the labels whose values are names that users have chosen.
func (v visibleMetrics) hides(label *dto.LabelPair) bool {
	value := label.GetValue()
	if value == "(others)" { // the sum of those beyond a limit
		return false
	}
	switch label.GetName() {
	case "topic":
		return !v.describes(auth.Topic(value))
	case "partition": // TOPIC/INDEX, or a shard
		topic, _, named := strings.Cut(value, "/")
		return named && !v.describes(auth.Topic(topic))
	case "group":
		if strings.Contains(value, "…") { // a shortened name, which ACLs cannot judge
			return v.caller == nil || !v.gate.PermitsAll(v.caller, auth.Describe, auth.GroupType)
		}
		return !v.describes(auth.Group(value))
	case "mirror":
		return !v.describes(auth.Cluster())
	}
	return false
}

func (v visibleMetrics) describes(r auth.Resource) bool {
	return v.caller != nil && v.gate.Permits(v.caller, auth.Describe, r)
}
