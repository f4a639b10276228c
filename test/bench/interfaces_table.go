package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// A figureTable collects the figures of all rounds. Rows and columns keep the order in which they first came.
type figureTable struct {
	title, format string
	rows, columns []string
	cells         map[[2]string][]float64
}

func (t *figureTable) add(row, column string, figure float64) {
	if t.cells == nil {
		t.cells = make(map[[2]string][]float64)
	}
	if !slices.Contains(t.rows, row) {
		t.rows = append(t.rows, row)
	}
	if !slices.Contains(t.columns, column) {
		t.columns = append(t.columns, column)
	}
	cell := [2]string{row, column}
	t.cells[cell] = append(t.cells[cell], figure)
}

// print writes the medians in Markdown, and nothing for an empty table.
func (t *figureTable) print(w io.Writer) {
	if len(t.rows) == 0 {
		return
	}
	fmt.Fprintf(w, "| %s | %s |\n", t.title, strings.Join(t.columns, " | "))
	fmt.Fprintf(w, "|---|%s\n", strings.Repeat("---|", len(t.columns)))
	for _, row := range t.rows {
		fmt.Fprintf(w, "| %s |", row)
		for _, column := range t.columns {
			fmt.Fprintf(w, " "+t.format+" |", median(t.cells[[2]string{row, column}]))
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w)
}
