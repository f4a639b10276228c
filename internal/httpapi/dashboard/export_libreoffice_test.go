//go:build libreoffice

package dashboard

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A sheetCell is a cell of a flat OpenDocument spreadsheet.
type sheetCell struct {
	Formula  string   `xml:"formula,attr"`
	Type     string   `xml:"value-type,attr"`
	Repeated int      `xml:"number-columns-repeated,attr"`
	Lines    []string `xml:"p"`
}

// openInCalc returns the cells that LibreOffice makes of a CSV file. It splits at commas, semicolons and tabs,
// evaluates formulas and detects dates, also in quoted cells.
func openInCalc(t *testing.T, content string) (rows [][]sheetCell) {
	dir := t.TempDir()
	file := filepath.Join(dir, "export.csv")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	calc := exec.CommandContext(t.Context(), "soffice", "--headless", "-env:UserInstallation=file://"+filepath.Join(dir, "profile"),
		"--infilter=CSV:44/59/9,34,76,1,,1033,false,true,false,false,false,0,true", "--convert-to", "fods", "--outdir", dir, file)
	if out, err := calc.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	data, err := os.ReadFile(filepath.Join(dir, "export.fods"))
	if err != nil {
		t.Fatal(err)
	}
	var sheet struct {
		Rows []struct {
			Cells []sheetCell `xml:"table-cell"`
		} `xml:"body>spreadsheet>table>table-row"`
	}
	if err := xml.Unmarshal(data, &sheet); err != nil {
		t.Fatal(err)
	}
	for _, r := range sheet.Rows {
		var row []sheetCell
		for _, c := range r.Cells {
			for range max(c.Repeated, 1) {
				row = append(row, c)
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func TestLibreOfficeShowsFormulasAsText(t *testing.T) {
	if c := openInCalc(t, `"=1+1"`+"\r\n")[0][0]; c.Formula == "" {
		t.Fatalf("LibreOffice evaluates no formula even without protection: %+v", c)
	}
	texts := []string{
		"=1+1", "=SUM(A1:A2)", `=CONCAT("a";"b")`, "+1+1", "-1+1", "@SUM(A1)", " =1+1", "＝1+1", "{=1+1}", `a",=1+1,"b`, "a;=1+1", "a\n=1+1",
		"007", "9007199254740993", "1e5", "1/2", "50%", "2026-03-01", "SEPT2", "TRUE", "'x", "#N/A", "München",
	}
	e, err := newExport("csv")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		r := kgo.KeyStringRecord(text, text)
		r.Headers = []kgo.RecordHeader{{Key: text, Value: []byte(text)}}
		e.add(t.Context(), &decodedRecord{Record: r})
	}
	rows := openInCalc(t, e.take())
	if len(rows) != 1+len(texts) {
		t.Fatalf("%d records have become %d rows", len(texts), len(rows)-1)
	}
	const key, value, headers, columns = 3, 4, 5, 8
	for i, text := range texts {
		row := rows[1+i]
		if len(row) != columns {
			t.Fatalf("%q has become %+v", text, row)
		}
		for _, column := range []int{key, value, headers} {
			c := row[column]
			shown := strings.TrimPrefix(strings.Join(c.Lines, "\n"), "'")
			if c.Formula != "" || c.Type != "string" || column != headers && shown != text {
				t.Errorf("%q has become %+v in column %d", text, c, column)
			}
		}
	}
}
