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
	text, err := Decode(data)
	if err != nil {
		return nil, err
	}
	var doc, more yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(&doc); err == io.EOF {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("%w%s", err, yamlHint(text, err))
	}
	if err := d.Decode(&more); err != nil && err != io.EOF {
		return nil, fmt.Errorf("%w%s", err, yamlHint(text, err))
	} else if err == nil && (more.Content[0].Tag != "!!null" || d.Decode(&more) != io.EOF) {
		return nil, errors.New("it must contain exactly one YAML document")
	}
	if top := doc.Content[0]; top.Kind != yaml.ScalarNode || top.Tag != "!!null" {
		return top, nil
	}
	return nil, nil
}

var tabIndent = regexp.MustCompile(`(?m)^ *\t`)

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
	}
	return ""
}
