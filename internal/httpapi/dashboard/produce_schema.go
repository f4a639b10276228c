package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// subjectCheckTimeout is how long the registry may delay the response for a record that names no schema.
const subjectCheckTimeout = time.Second

// schemaChoice names the schema of a key or value. The zero choice means plain text.
type schemaChoice struct {
	Subject string `json:"subject"`
	Version int    `json:"version"` // 0: the latest
	ID      int32  `json:"id"`
	Message string `json:"message"` // of Protobuf; default: the first
}

// encodes is false for plain text, and for a missing key or value.
func (c *schemaChoice) encodes(r *kgo.Record, part schema.Part) bool {
	return c != nil && *c != schemaChoice{} && *part.Of(r) != nil
}

// encode replaces the JSON in a key or value.
func (c *schemaChoice) encode(ctx context.Context, schemas *schema.Registry, r *kgo.Record, part schema.Part) error {
	switch {
	case (c.Subject == "") == (c.ID == 0), c.ID != 0 && c.Version != 0, c.ID < 0, c.Version < 0, len(c.Subject) > maxName:
		return badRequest{fmt.Errorf("the %s's schema needs either a subject with an optional version, or an id; versions and ids count from 1", part)}
	case schemas == nil:
		return badRequest{errNoRegistry}
	}
	enc, err := schemas.Encoder(ctx, part, schema.Name{Subject: c.Subject, Version: c.Version, ID: int(c.ID)}, c.Message)
	if err == nil {
		err = enc.Encode(r, *part.Of(r))
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, schema.ErrUnavailable), ctx.Err() != nil:
		return notAttempted{fmt.Errorf("nothing was written: %w", err)}
	case errors.Is(err, schema.ErrIncomplete): // without the advice for the command line
		err = fmt.Errorf("%s: %w", part, schema.ErrIncomplete)
	}
	return badRequest{err}
}

// topicSubject is the subject that serializers use by default for a topic's keys or values.
type topicSubject struct {
	Subject string `json:"subject"`
	Format  string `json:"format,omitempty"` // empty unless the registry has the subject
	Error   string `json:"error,omitempty"`  // why that is unknown
	Denied  bool   `json:"denied,omitempty"` // the viewer can write only plain text
}

func (d *Dashboard) subjectOf(ctx context.Context, schemas *schema.Registry, topic string, part schema.Part) topicSubject {
	s := topicSubject{Subject: topic + "-" + part.String()}
	if d.opts.Schemas != nil && !d.viewer(ctx).sees(auth.Read, auth.Topic(topic)) {
		s.Denied, s.Error = true, "you need the permission Read on the topic to use schemas"
	} else if enc, err := schemas.Encoder(ctx, part, schema.Name{Subject: s.Subject}, ""); err == nil {
		s.Format = enc.Format()
	} else if !errors.Is(err, schema.ErrNotFound) {
		s.Error = err.Error()
	}
	return s
}

// subjects responds with a topicSubject for "key" and for "value", or with neither if the node has no registry.
func (d *Dashboard) subjects(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := dial.WithTimeout(r.Context(), decodeTimeout)
	defer cancel()
	all := make(map[string]topicSubject)
	t, err := d.kafka.topic(ctx, r.URL.Query().Get("topic"))
	if schemas, _ := d.schemas(ctx); err == nil && schemas != nil {
		for _, part := range []schema.Part{schema.Key, schema.Value} {
			all[part.String()] = d.subjectOf(ctx, schemas, t.Topic, part)
		}
	}
	respond(w, all, err)
}

// plainTextWarnings names the parts that have a subject, and for which the request made no choice.
func (d *Dashboard) plainTextWarnings(ctx context.Context, r *kgo.Record, choices [2]*schemaChoice) (all []string) {
	ctx, cancel := dial.WithTimeout(ctx, subjectCheckTimeout)
	defer cancel()
	schemas, _ := d.schemas(ctx)
	for _, part := range []schema.Part{schema.Key, schema.Value} {
		if schemas == nil || choices[part] != nil || *part.Of(r) == nil || schema.IsNamed(r, part) {
			continue
		}
		if s := d.subjectOf(ctx, schemas, r.Topic, part); s.Format != "" {
			all = append(all, fmt.Sprintf("The %s was stored as plain text, although subject %q has a schema (%s). To encode it, set %[1]s_schema.", part, s.Subject, s.Format))
		} else if s.Error != "" {
			all = append(all, fmt.Sprintf("The %s was stored as plain text, and the check for a schema failed: %s", part, s.Error))
		}
	}
	return all
}
