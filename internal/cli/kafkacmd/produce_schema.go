package kafkacmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/schema"
)

// schemaFlags choose the schema of keys or of values.
type schemaFlags struct {
	subject, version, message string
	id                        int32
}

func (s *schemaFlags) bind(f *pflag.FlagSet, part string) {
	f.StringVar(&s.subject, part+"-schema", "", "encode each "+part+", given as JSON, with the schema of this subject, such as TOPIC-"+part)
	f.StringVar(&s.version, part+"-schema-version", "latest", "version of --"+part+"-schema")
	f.Int32Var(&s.id, part+"-schema-id", 0, "encode each "+part+" with the schema that has this id")
	f.StringVar(&s.message, part+"-message", "", "Protobuf message of each "+part+" (default: the schema's first)")
}

// name is zero if the flags choose no schema.
func (s *schemaFlags) name(f *pflag.FlagSet, part schema.Part) (name schema.Name, err error) {
	name = schema.Name{Subject: s.subject, ID: int(s.id)}
	switch {
	case f.Changed(part.String()+"-schema") && s.subject == "":
		return name, fmt.Errorf("--%s-schema is empty: name a subject", part)
	case f.Changed(part.String()+"-schema-id") && s.id < 1:
		return name, fmt.Errorf("--%s-schema-id is %d: ids count from 1", part, s.id)
	case s.subject != "" && s.id != 0:
		return name, fmt.Errorf("--%s-schema and --%[1]s-schema-id exclude each other", part)
	case s.subject == "" && f.Changed(part.String()+"-schema-version"):
		return name, fmt.Errorf("--%s-schema-version needs --%[1]s-schema SUBJECT", part)
	case s.subject == "" && s.id == 0 && s.message != "":
		return name, fmt.Errorf("--%s-message needs --%[1]s-schema or --%[1]s-schema-id", part)
	case s.version != "latest":
		if name.Version, err = strconv.Atoi(s.version); err != nil || name.Version < 1 {
			return name, fmt.Errorf("--%s-schema-version %q: use a number from 1, or latest", part, s.version)
		}
	}
	return name, nil
}

// registryError ends the input: it is not a line's fault, so --skip-invalid does not skip the line.
type registryError struct{ error }

func (e registryError) Unwrap() error { return e.error }

// encoder encodes keys and values with the schemas that the flags or their lines name.
type encoder struct {
	registry func() (*schema.Registry, error)
	flags    [2]schemaFlags     // by schema.Part
	chosen   [2]*schema.Encoder // by the flags; nil if they choose none
}

// withSchemas adds encoding to a parser. It fetches the flags' schemas at once, so that "latest" is
// one version for the whole input.
func (p *produceFlags) withSchemas(cmd *cobra.Command, parse lineParser) (lineParser, error) {
	e := &encoder{flags: p.schemas, registry: sync.OnceValues(func() (*schema.Registry, error) { return cmdutil.Registry(cmd, p.registry) })}
	for _, part := range []schema.Part{schema.Key, schema.Value} {
		name, err := e.flags[part].name(cmd.Flags(), part)
		if err != nil {
			return nil, exitcode.Invalid(err)
		}
		if name == (schema.Name{}) {
			continue
		}
		if e.chosen[part], err = e.fetch(cmd.Context(), part, name, e.flags[part].message); errors.As(err, new(registryError)) {
			return nil, err
		} else if err != nil {
			return nil, exitcode.With(exitcode.Usage, err)
		}
	}
	anyChosen := e.chosen != [2]*schema.Encoder{}
	switch {
	case p.format == "json":
	case e.chosen[schema.Key] != nil && p.key == "" && p.keySeparator == "":
		return nil, exitcode.Invalid(errors.New("a schema for keys needs --key, --key-separator or --format json"))
	case !anyChosen && p.registry.URL != "":
		return nil, exitcode.Invalid(errors.New("--schema-registry alone encodes nothing: add --value-schema SUBJECT or --value-schema-id ID"))
	}
	return func(line []byte) (*kgo.Record, error) {
		r, err := parse(line)
		switch {
		case err != nil:
		case p.format != "json":
			err = cmp.Or(e.encodeText(r, schema.Key), e.encodeText(r, schema.Value))
		case anyChosen || bytes.Contains(line, []byte(`_schema"`)):
			err = e.encodeLine(cmd.Context(), r, line)
		}
		return r, err
	}, nil
}

func (e *encoder) fetch(ctx context.Context, part schema.Part, name schema.Name, message string) (*schema.Encoder, error) {
	registry, err := e.registry()
	if err != nil {
		return nil, registryError{err}
	}
	enc, err := registry.Encoder(ctx, part, name, message)
	if errors.Is(err, schema.ErrUnavailable) || errors.Is(err, context.Canceled) {
		return nil, registryError{err}
	}
	return enc, err
}

// encodeText encodes the JSON text that a key or value holds. A missing one stays missing.
func (e *encoder) encodeText(r *kgo.Record, part schema.Part) error {
	if e.chosen[part] == nil || *part.Of(r) == nil {
		return nil
	}
	return e.chosen[part].Encode(r, *part.Of(r))
}

// encodeLine encodes the record of a line of --format json.
func (e *encoder) encodeLine(ctx context.Context, r *kgo.Record, line []byte) error {
	j, err := decodeRecord(line)
	if err != nil {
		return err
	}
	// What consume could not decode keeps its bytes.
	if j.KeyError == "" {
		if err := e.encodeField(ctx, r, schema.Key, j.Key, j.KeySchema); err != nil {
			return err
		}
	}
	if j.ValueError == "" {
		return e.encodeField(ctx, r, schema.Value, j.Value, j.ValueSchema)
	}
	return nil
}

func (e *encoder) encodeField(ctx context.Context, r *kgo.Record, part schema.Part, content json.RawMessage, named *schema.LineSchema) (err error) {
	enc := e.chosen[part]
	switch {
	case named == nil || content == nil:
		// A string is either the datum, or its JSON text as consume prints that without --decode.
		if enc != nil && bytes.HasPrefix(content, []byte(`"`)) {
			if err := enc.Encode(r, content); err == nil || !json.Valid(*part.Of(r)) {
				return err
			}
		}
		return e.encodeText(r, part)
	case enc == nil && named.ID < 1 && named.GUID == "":
		err = fmt.Errorf("%s_schema needs an id; to name a subject, give --%[1]s-schema", part)
	case enc == nil:
		enc, err = e.fetch(ctx, part, schema.Name{ID: int(named.ID), GUID: named.GUID}, named.Message)
	case e.flags[part].message == "" && named.Message != "":
		enc, err = enc.WithMessage(named.Message)
	}
	if err != nil {
		return err
	}
	return enc.Encode(r, content)
}
