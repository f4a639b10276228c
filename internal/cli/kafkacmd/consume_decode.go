package kafkacmd

import (
	"context"
	"encoding/json"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/textio"
)

// shownRecord is a record whose key and value hold JSON if they were decoded.
type shownRecord struct {
	*kgo.Record
	decoded [2]schema.Result // by schema.Part
}

// jsonSchema names the schema of a decoded key or value, so that produce can encode it again.
type jsonSchema struct {
	Format  string `json:"format,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Message string `json:"message,omitempty"`
}

func (r shownRecord) hasSchema(part schema.Part) bool {
	return r.decoded[part].JSON != nil || r.decoded[part].Err != nil
}

// jsonFields returns what a decodedJSONRecord says about a key or value.
func (r shownRecord) jsonFields(part schema.Part) (content any, binary []byte, s *jsonSchema, reason string) {
	d := r.decoded[part]
	switch {
	case d.JSON != nil:
		return json.RawMessage(d.JSON), nil, &jsonSchema{d.Format, int32(d.ID), d.GUID, d.Message}, ""
	case d.Err != nil:
		reason = d.Err.Error()
	}
	content, binary = text(*part.Of(r.Record))
	return content, binary, nil, reason
}

// decoder implements --decode. It warns of the first few distinct reasons for which it fails.
type decoder struct {
	registry *schema.Registry // nil without --decode
	notes    io.Writer
	warned   map[string]bool
	failed   int64
}

func (d *decoder) decode(ctx context.Context, r *kgo.Record) shownRecord {
	if d.registry == nil {
		return shownRecord{Record: r}
	}
	// An interrupt must not turn the last records into bytes, which a group would then commit.
	ctx = context.WithoutCancel(ctx)
	clone := *r
	shown := shownRecord{Record: &clone}
	for _, part := range []schema.Part{schema.Key, schema.Value} {
		result := d.registry.Decode(ctx, r, part)
		if shown.decoded[part] = result; result.JSON != nil {
			*part.Of(&clone) = result.JSON
		}
		if result.Err == nil {
			continue
		}
		d.failed++
		if reason := result.Err.Error(); len(d.warned) < maxReported && !d.warned[reason] {
			d.warned[reason] = true
			output.Warnf(d.notes, "partition %d, offset %d: the %s is left as bytes: %s", r.Partition, r.Offset, part, textio.Printable(reason))
		}
	}
	return shown
}

func (d *decoder) summarize() {
	if d.failed > int64(len(d.warned)) {
		output.Warnf(d.notes, "%d keys and values were not decoded; --format json gives the reason for each", d.failed)
	}
}
