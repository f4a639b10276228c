package dashboard

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
)

// csvHeading starts with a byte order mark, without which Excel does not read UTF-8.
const csvHeading = "\ufeffpartition,offset,timestamp,key,value,headers,key_encoding,value_encoding\r\n"

// What Excel can hold.
const (
	spreadsheetRows = 1 << 20
	spreadsheetCell = 32767 // characters
)

func (e *export) csvRow(ctx context.Context, r *decodedRecord) {
	key, keyEncoding := cellText(r.content(ctx, schema.Key))
	value, valueEncoding := cellText(r.content(ctx, schema.Value))
	var headers []byte
	if len(r.Headers) > 0 {
		headers = userinput.ReadableJSON(schema.AppendHeaders(nil, r.Headers))
	}
	row := append(strconv.AppendInt(e.part.AvailableBuffer(), int64(r.Partition), 10), ',')
	row = append(strconv.AppendInt(row, r.Offset, 10), ',')
	row = append(schema.AppendTimestamp(row, r.Timestamp), ',')
	for _, text := range []string{key, value, string(headers)} {
		if text = keepAsText(text); len(text) > spreadsheetCell && utf16Len(text) > spreadsheetCell {
			e.longCells++
		}
		row = append(appendCell(row, text), ',')
	}
	row = append(append(row, keyEncoding...), ',')
	e.part.Write(append(append(row, valueEncoding...), "\r\n"...))
}

// appendCell always writes quotes: some spreadsheets also split at semicolons and tabs.
func appendCell(row []byte, text string) []byte {
	row = append(row, '"')
	for _, c := range []byte(text) {
		if c == '"' {
			row = append(row, c)
		}
		row = append(row, c)
	}
	return append(row, '"')
}

func cellText(c *content) (text, encoding string) {
	switch {
	case c.stored == nil:
		return "", "null"
	case c.decoded.JSON != nil:
		return string(c.json), "json"
	case c.json != nil: // with other spaces, a key would be another key
		return string(c.stored), "json"
	case userinput.IsBinary(c.stored):
		return base64.StdEncoding.EncodeToString(c.stored), "base64"
	}
	return string(c.stored), "text"
}

// wordValue finds what begins with a letter and still is converted: truth values, and dates such as SEPT2.
var wordValue = regexp.MustCompile(`(?i)^(?:true|false|(?:jan|feb|m[aä]r|apr|ma[iy]|jun|jul|aug|sep|o[ck]t|nov|de[cz])\pL*[ ./-]*\d[\d ,./:apm-]*)\s*$`)

// keepAsText puts an apostrophe before what a spreadsheet might take for a formula, a number or a
// date. Removing one leading apostrophe always gives the text back.
func keepAsText(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	if text == "" || first == '{' || first == '[' || unicode.IsLetter(first) && !wordValue.MatchString(text) {
		return text
	}
	return "'" + text
}

// warnings say what a spreadsheet would cut off.
func (e *export) warnings() (all []string) {
	if e.longCells > 0 {
		all = append(all, fmt.Sprintf("Excel will cut %d of the file's cells at 32,767 characters.", e.longCells))
	}
	if e.format == "csv" && e.records >= spreadsheetRows {
		all = append(all, "A spreadsheet will show only the file's first 1,048,576 rows.")
	}
	return all
}
