package main

import (
	"encoding/xml"
	"slices"
	"testing"
)

func TestChart(t *testing.T) {
	rounds := []round{
		{Workload: "requests:1000", System: "raftsman", Figures: figures{"rate": 9000}},
		{Workload: "single:1", System: "raftsman", Figures: figures{"rate": 500}},
		{Workload: "single:1", System: kafkaDefault, Figures: figures{"rate": 1000}},
		{Workload: "fan-out:16", System: "raftsman", Figures: figures{"rate": 100, "sent": 10}},
		{Workload: "fan-out:16", System: kafkaDefault, Figures: figures{"rate": 100, "sent": 10}},
	}
	if _, err := drawChart(summarise(rounds[:2])); err == nil {
		t.Error("a chart without Kafka")
	}
	svg, err := drawChart(summarise(rounds))
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(svg), &got); err != nil {
		t.Fatal(err)
	}
	want := []string{"single:1", "500 (0.50×)", "1000 (1.00×)", "Raftsman, with fsync", "Kafka, without fsync"}
	if !slices.Equal(got.Texts[1:], want) {
		t.Errorf("the rows and the legend are %q", got.Texts[1:])
	}
}
