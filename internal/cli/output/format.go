package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// Format is the flag -o: how a command shows its result.
type Format string

var Formats = []string{"table", "json", "yaml"}

func (o *Format) String() string { return string(*o) }

func (o *Format) Type() string { return "string" }

func (o *Format) Set(text string) error {
	if !slices.Contains(Formats, text) {
		return fmt.Errorf("it must be %s", strings.Join(Formats, ", "))
	}
	*o = Format(text)
	return nil
}

func (o *Format) Bind(cmd *cobra.Command) {
	*o = "table"
	cmd.Flags().VarP(o, "output", "o", "output format: "+strings.Join(Formats, ", "))
	err := cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(Formats, cobra.ShellCompDirectiveNoFileComp))
	if err != nil {
		panic(fmt.Sprintf("BUG: completion of --output: %v", err))
	}
}

// Render shows a value. Its JSON tags are its names in JSON and in YAML; table
// writes cells that end with tabs, and lines.
func Render(cmd *cobra.Command, format Format, value any, table func(w io.Writer)) error {
	var out bytes.Buffer // whole, so that an error leaves no half of it
	switch format {
	case "json":
		if err := EncodeJSON(&out, value); err != nil {
			return fmt.Errorf("encode as JSON: %w", err)
		}
	case "yaml":
		if err := EncodeYAML(&out, value); err != nil {
			return fmt.Errorf("encode as YAML: %w", err)
		}
	default:
		var text bytes.Buffer
		table(&text)
		out.WriteString(ScreenOf(cmd.OutOrStdout()).layout(text.String()))
	}
	_, err := cmd.OutOrStdout().Write(out.Bytes())
	return err
}

// EncodeJSON writes indented JSON without a character that controls a terminal.
func EncodeJSON(w io.Writer, value any) error {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(value); err != nil {
		return err
	}
	_, err := w.Write(textio.PrintableJSON(buf.Bytes()))
	return err
}

// EncodeYAML goes by way of JSON, which is YAML in another style, so that names
// and order are the same in both.
func EncodeYAML(w io.Writer, value any) error {
	var buf bytes.Buffer
	if err := EncodeJSON(&buf, value); err != nil {
		return err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(buf.Bytes(), &doc); err != nil {
		return err
	}
	blockStyle(&doc)
	text, err := textio.FormatYAML(&doc)
	if err != nil {
		return err
	}
	_, err = w.Write(textio.PrintableJSON(text)) // double quotes take JSON's escapes
	return err
}

func blockStyle(n *yaml.Node) {
	if textio.PrintableLines(n.Value) == n.Value {
		n.Style = 0
	}
	for _, c := range n.Content {
		blockStyle(c)
	}
}

// OrDash shows that there is nothing.
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// Numbers shows a list of ids.
func Numbers(ns []int32) string {
	parts := make([]string, len(ns))
	for i, n := range ns {
		parts[i] = fmt.Sprint(n)
	}
	return OrDash(strings.Join(parts, ","))
}

// ListOf is a list that is [] in JSON when nothing is in it.
func ListOf[T any](list []T) []T { return append([]T{}, list...) }

// Plural counts things.
func Plural[N ~int | ~int32 | ~int64](n N, one, many string) string {
	if n == 1 {
		return fmt.Sprintf("%d %s", n, one)
	}
	return fmt.Sprintf("%d %s", n, many)
}

// IsTerminal says whether a person reads or types f.
func IsTerminal(f *os.File) bool { return isatty.IsTerminal(f.Fd()) }

// RenderTo writes a table to where a person reads it. It leaves out no column, since -o json does not show them.
func RenderTo(out io.Writer, table func(w io.Writer)) error {
	var text bytes.Buffer
	table(&text)
	s := ScreenOf(out)
	s.allColumns = true
	_, err := io.WriteString(out, s.layout(text.String()))
	return err
}

func FirstLine(body []byte) string {
	line, _, _ := strings.Cut(strings.TrimSpace(string(body[:min(len(body), 500)])), "\n")
	return line
}
