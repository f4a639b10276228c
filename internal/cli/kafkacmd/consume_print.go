package kafkacmd

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/schema"
)

// printer appends a record as it is shown.
type printer func(b []byte, r shownRecord) []byte

// recordFormats are the formats with a name.
var recordFormats = []string{"value", "raw", "json", "yaml", "hex"}

func newPrinter(format string, key, offset bool) (printer, error) {
	if format != "value" && (key || offset) {
		return nil, errors.New("--print-key and --print-offset are for --format value")
	}
	switch format {
	case "value":
		return func(b []byte, r shownRecord) []byte { return appendValue(b, r, key, offset) }, nil
	case "raw":
		return func(b []byte, r shownRecord) []byte { return append(b, r.Value...) }, nil
	case "json":
		return appendJSON, nil
	case "yaml":
		return appendYAML, nil
	case "hex":
		return appendHex, nil
	}
	switch {
	case strings.Contains(format, "{{"):
		return templatePrinter(format)
	case !strings.Contains(format, "%"):
		return nil, fmt.Errorf(`--format %q: it must be %s, a format such as '%%k %%v\n', or a Go template such as '{{.Key}}'`, format, strings.Join(recordFormats, ", "))
	}
	f, err := kgo.NewRecordFormatter(format)
	if err != nil {
		return nil, fmt.Errorf("--format %q: %w", format, err)
	}
	return func(b []byte, r shownRecord) []byte { return f.AppendRecord(b, r.Record) }, nil
}

// templateRecord is a record as a Go template sees it. A key or value that is
// missing is empty.
type templateRecord struct {
	Topic      string
	Partition  int32
	Offset     int64
	Timestamp  time.Time
	Key, Value string
	Headers    []templateHeader
}

type templateHeader struct{ Key, Value string }

var templateFuncs = template.FuncMap{
	"hex":    func(s string) string { return hex.EncodeToString([]byte(s)) },
	"base64": func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) },
	"json": func(v any) (string, error) {
		b, err := json.Marshal(v)
		return string(b), err
	},
}

// templatePrinter prints a record by a Go template, and a newline. What a template
// can't do with a record is printed in its place.
func templatePrinter(text string) (printer, error) {
	t, err := template.New("--format").Funcs(templateFuncs).Parse(text)
	if err == nil {
		err = t.Execute(io.Discard, templateRecord{}) // unknown fields show here
	}
	if err != nil {
		return nil, fmt.Errorf("--format: %w", err)
	}
	return func(b []byte, r shownRecord) []byte {
		data := templateRecord{r.Topic, r.Partition, r.Offset, r.Timestamp.UTC(), string(r.Key), string(r.Value), nil}
		for _, h := range r.Headers {
			data.Headers = append(data.Headers, templateHeader{h.Key, string(h.Value)})
		}
		buf := bytes.NewBuffer(b)
		if err := t.Execute(buf, data); err != nil {
			fmt.Fprintf(buf, "<%v>", err)
		}
		return append(buf.Bytes(), '\n')
	}, nil
}

// appendHex appends bytes that no terminal minds.
func appendHex(b []byte, r shownRecord) []byte {
	b = appendPosition(b, r)
	for i, part := range [][]byte{r.Key, r.Value} {
		if i > 0 {
			b = append(b, '\t')
		}
		if part == nil {
			b = append(b, '-')
		}
		b = hex.AppendEncode(b, part)
	}
	return append(b, '\n')
}

func appendYAML(b []byte, r shownRecord) []byte {
	buf := bytes.NewBuffer(append(b, "---\n"...))
	if err := output.EncodeYAML(buf, json.RawMessage(appendJSON(nil, r))); err != nil {
		return appendJSON(buf.Bytes(), r) // JSON is YAML too, but our YAML parser refuses very long keys
	}
	return buf.Bytes()
}

// appendValue appends the value's bytes as they are, and a newline.
func appendValue(b []byte, r shownRecord, key, offset bool) []byte {
	if offset {
		b = appendPosition(b, r)
	}
	if key {
		b = append(b, r.Key...)
		b = append(b, '\t')
	}
	b = append(b, r.Value...)
	return append(b, '\n')
}

// appendPosition appends the partition and the offset, each with a tab.
func appendPosition(b []byte, r shownRecord) []byte {
	b = append(strconv.AppendInt(b, int64(r.Partition), 10), '\t')
	return append(strconv.AppendInt(b, r.Offset, 10), '\t')
}

func appendJSON(b []byte, r shownRecord) []byte { return schema.AppendLine(b, r.Record, r.decoded) }
