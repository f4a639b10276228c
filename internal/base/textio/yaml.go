package textio

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// FormatYAML writes a document with two spaces of indentation, and folds no long value.
func FormatYAML(doc *yaml.Node) ([]byte, error) {
	return yaml.Dump(doc, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
}

// ParseYAML returns the content of a file with one document, or nil if it has only comments.
func ParseYAML(data []byte) (*yaml.Node, error) {
	documents, err := ParseYAMLDocuments(data)
	if err != nil || len(documents) == 0 {
		return nil, err
	}
	if len(documents) > 1 {
		return nil, fmt.Errorf(`line %d: it must contain exactly one YAML document: remove the "---" or "..." before this line`, documents[1].Line)
	}
	return documents[0], nil
}

var documentEnd = regexp.MustCompile(`(?m)^\.\.\.(\s)`)

// ParseYAMLDocuments returns the content of each document that is not empty. Lines count from the start of the file.
func ParseYAMLDocuments(data []byte) (documents []*yaml.Node, err error) {
	text, err := Decode(data)
	if err != nil {
		return nil, err
	}
	if hasDirectives := bytes.Contains(text, []byte("\n%")); !hasDirectives {
		text = documentEnd.ReplaceAll(text, []byte("---$1")) // the parser wants "---" after "...", which YAML 1.2 does not
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var doc yaml.Node
		err := d.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%w%s", err, yamlHint(text, err))
		}
		if top := doc.Content[0]; top.Kind != yaml.ScalarNode || top.Tag != "!!null" {
			documents = append(documents, top)
		}
	}
}

var (
	tabIndent    = regexp.MustCompile(`(?m)^ *\t`)
	unquotedIPv6 = regexp.MustCompile(`(?m)^[^#"'\n]*\[[[:xdigit:]]*:[[:xdigit:]:.]+\]:\d`)
)

// yamlHint names the usual causes of the parser's errors, as the end of a message.
func yamlHint(text []byte, err error) string {
	switch said := err.Error(); {
	case bytes.Contains(text, []byte(":\u00a0")):
		return "; a no-break space (U+00A0) follows a colon: replace it with a plain space"
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("```")):
		return "; remove the ``` lines around the settings"
	case tabIndent.Match(text) && (strings.Contains(said, "tab") || strings.Contains(said, "cannot start any token")):
		return "; indent with spaces, not tabs"
	case strings.Contains(said, "escape"), strings.Contains(said, "hexdecimal"):
		return "; put text with backslashes in single quotes"
	case strings.Contains(said, "anchor"), strings.Contains(said, "alphabetic or numeric"), strings.Contains(said, "cannot start any token"):
		return "; put a value that begins with *, &, @ or % in quotes"
	case strings.Contains(said, "mapping values"):
		return `; each key begins its line, and a value with ": " needs quotes`
	case unquotedIPv6.Match(text):
		return "; put a value with an IPv6 address in quotes"
	}
	return ""
}
