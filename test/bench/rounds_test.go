package main

import (
	"fmt"
	"slices"
	"testing"
)

func TestWorkloadsAndSystemsAlternate(t *testing.T) {
	cfg, err := configured(t, "-workloads", "pipelined:7,single@raftsman", "-systems", "kfake,raftsman", "-rounds", "2")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, turn := range turns(cfg) {
		got = append(got, fmt.Sprint(turn.round, " ", turn.workload, " ", turn.system.name))
	}
	want := []string{
		"1 pipelined:7 kfake", "1 pipelined:7 raftsman", "1 single:1 raftsman",
		"2 pipelined:7 kfake", "2 pipelined:7 raftsman", "2 single:1 raftsman",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the order is %q, want %q", got, want)
	}
}
