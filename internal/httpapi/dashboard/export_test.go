package dashboard

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCSVKeepsText(t *testing.T) {
	long := strings.Repeat("x", spreadsheetCell+1)
	cells := map[string]string{
		"München, \"a\"\nb": "München, \"a\"\nb", "market": "market", "": "", long: long,
		`{"id": 9007199254740993}`: `{"id": 9007199254740993}`, `["\u00e9"]`: `["\u00e9"]`, "\xff": "'/w==",
	}
	for _, text := range []string{"=1+1", "+49 89", "-2", "@SUM(A1)", "\t=1", " =1", "＝1", "007", "9007199254740993", "1e5", "1/2", "SEPT2", "TRUE", "'x", "#N/A"} {
		cells[text] = "'" + text
	}
	for value, want := range cells {
		e, err := newExport("csv")
		if err != nil {
			t.Fatal(err)
		}
		e.add(t.Context(), &decodedRecord{Record: kgo.KeySliceRecord([]byte(value), []byte(value))})
		rows, err := csv.NewReader(strings.NewReader(e.take())).ReadAll()
		if err != nil || len(rows) != 2 || rows[0][0] != "\ufeffpartition" || rows[1][3] != want || rows[1][4] != want {
			t.Errorf("%.40q: got %.40q, %v", value, rows, err)
		}
		if warned := len(e.warnings()) > 0; warned != (value == long) {
			t.Errorf("%.40q: warnings %q", value, e.warnings())
		}
	}
}

func TestExportPartsAreBounded(t *testing.T) {
	e, r := export{format: "csv"}, withValue(strings.Repeat("x", exportPart))
	if !e.add(t.Context(), r) || e.add(t.Context(), r) || len(e.take()) < exportPart || !e.add(t.Context(), withValue("x")) || e.records != 2 {
		t.Errorf("a full part must refuse records until it is taken; %d were added", e.records)
	}
}
