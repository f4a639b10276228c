package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

func TestCollector(t *testing.T) {
	copies := fixedCopies{
		"known":   {copyingWithLag(3, 8, true), copyingWithLag(4, 2, true), copyingWithLag(900, 60, false), {State: report.Promoted, Missed: 5}},
		"unknown": {copyingWithLag(0, 0, true), {State: report.Stalled}},
	}
	for i := range maxMirrorLabels {
		copies[fmt.Sprintf("z%02d", i)] = nil
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(Collector{copies, func() []report.Mirror {
		loss := report.Loss{{Kind: report.LostOffsets, Count: 1, Seconds: 90, Stuck: true}, {Kind: report.LostOffsets, Count: 1, Seconds: 2}}
		return []report.Mirror{{Name: "known", Loss: loss, SourceError: "refused", Summary: report.Summary{Late: 6}, Findings: []report.Finding{{Severity: report.Error}, {Severity: report.Note}}}}
	}})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			series := strings.TrimPrefix(family.GetName(), "raftsman_mirror_")
			for _, label := range m.GetLabel() {
				series += " " + label.GetValue()
			}
			got[series] = fmt.Sprint(m.GetGauge().GetValue() + m.GetCounter().GetValue())
		}
	}
	for series, want := range map[string]string{
		"lag_offsets known following":   "7",
		"lag_seconds known following":   "8",
		"lag_offsets known first_copy":  "900",
		"lag_offsets unknown following": "",
		"lag_seconds unknown following": "",
		"lag_offsets z00 following":     "",
		"partitions known copying":      "3",
		"partitions known halted":       "0",
		"partitions unknown stalled":    "1",
		"missed_offsets known":          "5",
		"late_offsets known":            "6",
		"errors known":                  "2",
		"copied_bytes_total known":      "100",
		"copied_bytes_total z49":        "",
		"copied_bytes_total (others)":   "200",

		"loss acls known":                  "0",
		"loss group_offsets known":         "2",
		"loss_stuck group_offsets known":   "1",
		"loss_seconds group_offsets known": "90",
	} {
		if got[series] != want {
			t.Errorf("%s is %q, want %q", series, got[series], want)
		}
	}
}
