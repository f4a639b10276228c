package schemacmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/schema"
)

// fileFlags describe a schema's file.
type fileFlags struct {
	schemaType string
	references []string
}

func (f *fileFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.schemaType, "type", "", "avro, protobuf or json (default: by the file's name or content)")
	cmd.Flags().StringArrayVar(&f.references, "reference", nil, "a schema that this one imports, NAME=SUBJECT[:VERSION]; may be repeated (default version: the latest)")
}

// read takes "-" for standard input.
func (f *fileFlags) read(cmd *cobra.Command, name string) (s catalog.Schema, _ error) {
	in := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(textio.ExpandHome(name))
		if err != nil {
			return s, exitcode.Invalid(err)
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, 4*schema.MaxTextBytes))
	if len(data) < 4*schema.MaxTextBytes && err == nil {
		data, err = textio.Decode(data)
	}
	switch {
	case err != nil:
	case len(data) > schema.MaxTextBytes:
		err = fmt.Errorf("a schema may have %d MiB: split it into several", schema.MaxTextBytes>>20)
	case len(bytes.TrimSpace(data)) == 0:
		err = errors.New("it is empty")
	default:
		s.Text = string(data)
		s.Type, err = f.typeOf(name, data)
	}
	if err != nil {
		return s, exitcode.Invalid(fmt.Errorf("%s: %w", name, err))
	}
	for _, text := range f.references {
		ref, err := parseReference(text)
		if err != nil {
			return s, exitcode.Invalid(err)
		}
		s.References = append(s.References, ref)
	}
	return s, nil
}

func parseReference(text string) (catalog.Reference, error) {
	name, subject, _ := strings.Cut(text, "=")
	ref := catalog.Reference{Name: name, Subject: strings.TrimSuffix(subject, ":latest"), Version: catalog.Latest}
	bare, version, _ := strings.CutLast(subject, ":")
	if number, err := strconv.Atoi(version); err == nil {
		ref.Subject, ref.Version = bare, number
	}
	if name == "" || ref.Subject == "" || ref.Version == 0 {
		return ref, fmt.Errorf("--reference %q: use NAME=SUBJECT or NAME=SUBJECT:VERSION, where NAME is what the schema imports", text)
	}
	return ref, nil
}

// typeOf does not guess between Avro and JSON Schema, which share forms such as {"type":"string"}.
func (f *fileFlags) typeOf(name string, text []byte) (string, error) {
	if given := strings.ToUpper(f.schemaType); catalog.Formats[given] != "" {
		return given, nil
	} else if given != "" {
		return "", fmt.Errorf("--type is %q: use avro, protobuf or json", f.schemaType)
	}
	var top map[string]any
	invalid := json.Unmarshal(text, &top)
	first, extension := bytes.TrimSpace(text)[0], strings.ToLower(filepath.Ext(name))
	has := func(keyword string) bool { return top[keyword] != nil }
	switch {
	case extension == ".avsc":
		return "AVRO", nil
	case extension == ".proto", extension != ".json" && !bytes.ContainsRune([]byte(`{["`), rune(first)):
		return "PROTOBUF", nil
	case top["type"] == "object" || slices.ContainsFunc([]string{"$schema", "$id", "$ref", "properties", "oneOf", "anyOf", "allOf"}, has):
		return "JSON", nil
	case first == '[' || first == '"' || slices.ContainsFunc([]string{"fields", "symbols", "values", "size", "logicalType"}, has):
		return "AVRO", nil
	case invalid != nil:
		return "", fmt.Errorf("it is not valid JSON: %w; with --type avro or --type json the registry names the line", invalid)
	}
	return "", errors.New("it could be Avro or JSON Schema: give --type avro or --type json")
}

func newRegister() *cobra.Command {
	var file fileFlags
	cmd := &cobra.Command{
		Use: "register SUBJECT FILE", Short: "Add a schema to a subject, unless it has it", Args: subjectArgs("FILE"),
		Long: `Adds the schema in FILE (- is standard input) as the subject's next version, if it is compatible.
Serializers use the subjects TOPIC-key and TOPIC-value by default.`,
		Example: `  raftsman schema register orders-value order.avsc
  raftsman schema register orders-value order.proto --reference address.proto=address.proto:1`,
	}
	file.bind(cmd)
	return bind(cmd, func(s *session, args []string) error {
		in, err := file.read(cmd, args[1])
		if err != nil {
			return err
		}
		var v catalog.Version
		if err := s.call(http.MethodPost, subjectPath(args[0])+"/versions", in, &v); err != nil {
			return err
		}
		return s.print(v, fmt.Sprintf("the schema is %s, with id %d", v.SubjectVersion, v.ID))
	})
}

func newCheck() *cobra.Command {
	var file fileFlags
	cmd := &cobra.Command{
		Use: "check SUBJECT FILE", Short: "Check whether a schema is compatible with a subject", Args: subjectArgs("FILE"),
		Long: `Checks whether a schema could be the subject's next version, and changes nothing. Any valid schema
fits a new subject.

Exit codes: 0 compatible; 1 no verdict, a retry may help; 2 the schema is invalid; 3 incompatible,
or not permitted.`,
		Example: "  raftsman schema check orders-value order.avsc",
	}
	file.bind(cmd)
	return bind(cmd, func(s *session, args []string) error {
		in, err := file.read(cmd, args[1])
		if err != nil {
			return err
		}
		var verdict catalog.Verdict
		if err := s.call(http.MethodPost, "/compatibility"+subjectPath(args[0])+"/versions", in, &verdict); err != nil {
			return err
		}
		if !verdict.Compatible {
			text := fmt.Sprintf("incompatible with subject %q:\n  %s", args[0], strings.Join(verdict.Messages, "\n  "))
			return exitcode.With(exitcode.Refused, s.print(verdict, text))
		}
		if _, err := s.version(args[0], "latest"); codeOf(err) == catalog.NoSubject { // it may be misspelt
			output.Warnf(cmd.ErrOrStderr(), "subject %q does not exist, so there was nothing to compare with", args[0])
		}
		return s.print(verdict, fmt.Sprintf("compatible with subject %q", args[0]))
	})
}
