package dashboard

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var errNoRegistry = errors.New("the cluster's schema registry is empty; for an external one, start the node with --schema-registry")

// schemas returns the registry for the viewer in ctx, or nil. Viewers with the same key may share what it decodes.
func (d *Dashboard) schemas(ctx context.Context) (_ *schema.Registry, key string) {
	if d.opts.Schemas != nil || d.opts.BuiltInSchemas == nil {
		return d.opts.Schemas, ""
	}
	caller := auth.CallerOf(ctx)
	own := d.opts.BuiltInSchemas(caller)
	if own != nil && !d.opts.Gate.Super(&caller) {
		key = fmt.Sprintf("%q %q %s %q %t", caller.Principal, caller.Alias, caller.Host, caller.Groups, caller.UnknownGroups)
	}
	return own, key
}

// content is a key or a value, and what the page shows of it.
type content struct {
	stored  []byte
	json    []byte // as by userinput.ReadableJSON; nil unless it is JSON, or was decoded
	decoded schema.Result
	err     error // why it names a schema and was not decoded
}

// gap says whether a search of the content may miss what its producer wrote.
func (c *content) gap() gap {
	if c.err != nil && c.json == nil {
		return gapUndecoded
	}
	return noGap
}

// decodedRecord decodes a record's key and value when each is first needed.
type decodedRecord struct {
	*kgo.Record
	schemas    *schema.Registry
	key, value *content
	gap        gap // why a filter may have been wrong to reject it
}

func (r *decodedRecord) content(ctx context.Context, part schema.Part) *content {
	cached, stored := &r.value, r.Value
	if part == schema.Key {
		cached, stored = &r.key, r.Key
	}
	if *cached == nil {
		c := &content{stored: stored, decoded: r.schemas.Decode(ctx, r.Record, part)}
		if c.decoded.JSON != nil {
			c.json = userinput.ReadableJSON(c.decoded.JSON)
		} else {
			c.json = userinput.StoredJSON(stored)
		}
		if c.err = c.decoded.Err; r.schemas == nil && c.json == nil && schema.IsNamed(r.Record, part) {
			c.err = errNoRegistry
		}
		*cached = c
	}
	return *cached
}

// failure returns why a part that was needed could not be decoded.
func (r *decodedRecord) failure() error {
	for _, c := range []*content{r.value, r.key} {
		if c != nil && c.err != nil {
			return c.err
		}
	}
	return nil
}
