package main

import (
	"errors"
	"fmt"
	"html"
	"maps"
	"slices"
	"strings"
)

// bars are the systems of the chart, from the top.
var bars = []struct{ system, label, colour string }{
	{"raftsman", "Raftsman, with fsync", "#0072b2"},
	{kafkaDefault, "Kafka, without fsync", "#e69f00"},
	{kafkaFlush, "Kafka, flush.messages=1", "#999999"},
}

func chart(paths []string) error {
	rounds, _, err := readResults(paths)
	if err != nil {
		return err
	}
	svg, err := drawChart(summarise(rounds))
	fmt.Print(svg)
	return err
}

// drawChart draws the median rates of the workloads that raftsman and Kafka have both run, except
// for those whose result is a latency.
func drawChart(all summaries) (string, error) {
	const width, left, longest, top, step = 720, 120, 480, 64, 20
	var b strings.Builder
	rect := func(x, y int, length float64, colour string) {
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.0f" height="16" fill="%s"/>`+"\n", x, y, length, colour)
	}
	text := func(x, y int, s string) {
		fmt.Fprintf(&b, `<text x="%d" y="%d">%s</text>`+"\n", x, y+13, html.EscapeString(s))
	}
	text(left, 8, "Records per second, and the ratio to Kafka's default. Each workload has its own scale.")
	y, drawn := top, make([]bool, len(bars))
	for _, workload := range slices.Sorted(maps.Keys(all)) {
		rates := make([]float64, len(bars))
		for i, bar := range bars {
			rates[i], _ = all.figure(workload, bar.system, "rate", false)
		}
		own, kafka := rates[0], rates[1]
		_, paced := all.figure(workload, "raftsman", "sent", false)
		_, disturbed := all.figure(workload, "raftsman", "kept", false)
		if own == 0 || kafka == 0 || paced || strings.HasPrefix(workload, "paced:") || disturbed {
			continue
		}
		text(12, y, workload)
		for i, rate := range rates {
			if length := longest * rate / slices.Max(rates); rate > 0 {
				rect(left, y, length, bars[i].colour)
				text(left+int(length)+6, y, fmt.Sprintf("%s (%.2f×)", number(rate), rate/kafka))
				y, drawn[i] = y+step, true
			}
		}
		y += step / 2
	}
	for i, bar := range bars {
		if drawn[i] {
			rect(left+i*180, 32, 16, bar.colour)
			text(left+i*180+22, 32, bar.label)
		}
	}
	if y == top {
		return "", errors.New("chart: no workload has rates of both raftsman and kafka: name the results of a run with both")
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="white"/>
%s</svg>
`, width, y, &b), nil
}
