package dashboard

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
)

// maxMarks bounds the matches of one pattern or condition that are highlighted in a text.
const maxMarks = 32

// filter is that of raftsman consume, with conditions on fields. It also searches what a schema decodes.
// The zero filter chooses all records.
type filter struct {
	userinput.Filter
	fields []condition
}

func newFilter(in *searchRequest) (f filter, err error) {
	var headers []string
	if in.Header != "" {
		headers = append(headers, in.Header)
	}
	if f.Filter, err = userinput.NewFilter(in.Key, in.Value, headers); err != nil {
		return f, err
	}
	f.fields, err = parseConditions(in.Field)
	return f, err
}

// wants sets r.gap if it rejects a record only for what it could not check.
func (f *filter) wants(ctx context.Context, r *decodedRecord) bool {
	var doubt gap
	lacks := func(p *userinput.Pattern, part schema.Part) bool {
		if p == nil || p.Matches(*part.Of(r.Record)) || p.Matches(r.content(ctx, part).json) {
			return false
		}
		doubt = r.content(ctx, part).gap()
		return doubt == noGap
	}
	unmet := func(c condition) bool {
		found, why := c.find(r.content(ctx, schema.Value))
		if len(found) > 0 {
			return false
		}
		doubt = why
		return doubt == noGap
	}
	if !f.WantsHeaders(r.Record) || lacks(f.Key, schema.Key) {
		return false
	}
	if lacks(f.Value, schema.Value) || slices.ContainsFunc(f.fields, unmet) {
		return false
	}
	r.gap = doubt
	return doubt == noGap
}

// matchedHeader returns the part of the filter that a header meets.
func (f *filter) matchedHeader(h kgo.RecordHeader) (userinput.Header, bool) {
	for _, wanted := range f.Headers {
		if wanted.Matches(h) {
			return wanted, true
		}
	}
	return userinput.Header{}, false
}

// instants says how the times in the conditions were read.
func (f *filter) instants() (all []string) {
	for _, c := range f.fields {
		if c.operand.kind == dateKind {
			all = append(all, fmt.Sprintf("%s is compared with %s (UTC).", c.name, units.FormatInstant(c.operand.at.UTC())))
		}
	}
	return all
}
