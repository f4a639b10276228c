package main

import (
	"flag"
	"os/exec"
	"strings"
	"testing"
)

// TestInterfaces runs every row with few records. Each way checks that it has moved all of them.
func TestInterfaces(t *testing.T) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("install kcat")
	}
	var r interfaceRun
	f := flag.NewFlagSet("interfaces", flag.ContinueOnError)
	r.bind(f)
	if err := f.Parse([]string{"-bin", "../../bin", "-dir", t.TempDir(), "-rounds", "1", "-small", "0", "-large", "20", "-topics", "2"}); err != nil {
		t.Fatal(err)
	}
	tables, err := r.measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const references, creation = 2, 1
	if got, want := len(tables[0].rows), len(ways)+references; got != want {
		t.Errorf("%d rows of CPU time, want %d", got, want)
	}
	if got, want := len(tables[1].rows), len(adminCommands)+creation; got != want {
		t.Errorf("%d rows of wall time, want %d", got, want)
	}
}

func TestFigureTableShowsMedians(t *testing.T) {
	table := figureTable{title: "CPU", format: "%.1f"}
	for _, figure := range []float64{9, 1, 2} {
		table.add("write", "small", figure)
		table.add("write", "large", 2*figure)
	}
	var got strings.Builder
	table.print(&got)
	if want := "| CPU | small | large |\n|---|---|---|\n| write | 2.0 | 4.0 |\n\n"; got.String() != want {
		t.Errorf("got %q, want %q", &got, want)
	}
}

func TestMarksAreCountedAcrossWrites(t *testing.T) {
	counter := markCounter{mark: []byte("---\n")}
	for _, part := range []string{"--", "-\na\n---\n", "b\n-", "-", "-\n", "-\n"} {
		if _, err := counter.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if counter.count != 3 {
		t.Errorf("%d marks, want 3", counter.count)
	}
}
