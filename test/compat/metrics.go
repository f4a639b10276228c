package compat

import (
	"errors"
	"fmt"
	"go/ast"
	"regexp"
	"strings"
)

var metricConstructor = regexp.MustCompile(`/prometheus(?:/promauto(?:\.Factory\))?)?\.New(Counter|Gauge|Histogram|Summary|Desc)(Vec|Func)?$`)

// Metrics returns the name, type and labels of every metric that the source declares.
// A declaration by prometheus.NewDesc has no type. It is an error if a name cannot be
// determined, because that metric would be unguarded.
func (s *Source) Metrics() (Facts, error) {
	facts := Facts{}
	var err error
	s.calls(func(callee string, call *ast.CallExpr) {
		match := metricConstructor.FindStringSubmatch(callee)
		if match == nil {
			return
		}
		for _, bound := range s.flow.contexts(call, 2) {
			first := value{expr: call.Args[0], bound: bound}
			var names []string
			var labels []value
			if match[1] == "Desc" {
				names, labels = s.flow.eval(first), s.flow.elements(first.with(call.Args[2]))
			} else {
				names = s.metricNames(first)
			}
			if match[2] == "Vec" {
				labels = s.flow.elements(first.with(call.Args[1]))
			}
			for _, name := range names {
				if name == "" || strings.Contains(name, unknown) {
					err = errors.Join(err, fmt.Errorf("%s: cannot determine the metric name (%q): build it from constants", s.position(call), name))
				}
				facts.Add("metric %s", name)
				if match[1] != "Desc" {
					facts.Add("metric %s: type %s", name, strings.ToLower(match[1]))
				}
				for _, label := range labels {
					for _, text := range s.flow.eval(label) {
						facts.Add("metric %s: label %s", name, text)
					}
				}
			}
		}
	})
	return facts, err
}

// metricNames returns the full names that a prometheus.Opts value can have.
func (s *Source) metricNames(opts value) []string {
	var all []string
	for _, origin := range s.flow.origins(opts) {
		literal, ok := origin.expr.(*ast.CompositeLit)
		if !ok || keyedField(literal, "Name") == nil {
			return []string{unknown}
		}
		names := s.flow.eval(origin.with(keyedField(literal, "Name")))
		for _, field := range []string{"Subsystem", "Namespace"} {
			if prefix := keyedField(literal, field); prefix != nil {
				names = concat(s.flow.eval(origin.with(prefix)), concat([]string{"_"}, names))
			}
		}
		all = append(all, names...)
	}
	return all
}

var (
	typeLine  = regexp.MustCompile(`^# TYPE (\S+) (\S+)$`)
	labelPair = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// ScrapedMetrics adds the name, type and labels of each metric in Prometheus' text format.
func ScrapedMetrics(facts Facts, where, text string) {
	var name string
	for line := range strings.SplitSeq(text, "\n") {
		if match := typeLine.FindStringSubmatch(line); match != nil {
			name = match[1]
			facts.Add("%s: metric %s", where, name)
			facts.Add("%s: metric %s: type %s", where, name, match[2])
		} else if !strings.HasPrefix(line, "#") {
			for _, pair := range labelPair.FindAllStringSubmatch(line, -1) {
				facts.Add("%s: metric %s: label %s", where, name, pair[1])
			}
		}
	}
}
