package dashboard

import (
	"bytes"
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/schema"
)

// exportPart is how many bytes an export collects before they have to be sent.
const exportPart = 8 << 20

var exportFormats = map[string]func(*export, context.Context, *decodedRecord){
	"jsonl": (*export).storedLine, "jsonl-decoded": (*export).decodedLine, "csv": (*export).csvRow,
}

// export makes a file of whole records, part by part.
type export struct {
	format    string
	part      bytes.Buffer
	records   int
	longCells int // that are too long for a spreadsheet
}

func newExport(format string) (*export, error) {
	if exportFormats[format] == nil {
		return nil, fmt.Errorf("export %.100q: it must be jsonl, jsonl-decoded or csv", format)
	}
	e := &export{format: format}
	if format == "csv" {
		e.part.WriteString(csvHeading)
	}
	return e, nil
}

// add returns false, and adds nothing, if the current part is full.
func (e *export) add(ctx context.Context, r *decodedRecord) bool {
	if e.part.Len() >= exportPart {
		return false
	}
	exportFormats[e.format](e, ctx, r)
	e.records++
	return true
}

// take returns the current part, and starts the next.
func (e *export) take() string {
	defer e.part.Reset()
	return e.part.String()
}

func (e *export) storedLine(_ context.Context, r *decodedRecord) {
	e.part.Write(schema.AppendLine(e.part.AvailableBuffer(), r.Record, [2]schema.Result{}))
}

func (e *export) decodedLine(ctx context.Context, r *decodedRecord) {
	decoded := [2]schema.Result{schema.Key: r.content(ctx, schema.Key).decoded, schema.Value: r.content(ctx, schema.Value).decoded}
	e.part.Write(schema.AppendLine(e.part.AvailableBuffer(), r.Record, decoded))
}
