package dashboard

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
)

// absences has the fields and headers that a filter names, and that no record has had so far. They may be misspelt.
type absences struct {
	fields  []condition // without an operator
	headers []userinput.Header

	sawRecord bool
	sawValue  bool // one whose fields could be searched
}

func newAbsences(f *filter) absences {
	a := absences{headers: slices.Clone(f.Headers)}
	for _, c := range f.fields {
		a.fields = append(a.fields, condition{name: c.name, path: c.path})
	}
	return a
}

// add looks at a record, whether it matches or not.
func (a *absences) add(ctx context.Context, r *decodedRecord) {
	a.sawRecord = true
	a.headers = slices.DeleteFunc(a.headers, func(wanted userinput.Header) bool {
		return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == wanted.Name })
	})
	a.fields = slices.DeleteFunc(a.fields, func(c condition) bool {
		found, why := c.find(r.content(ctx, schema.Value))
		a.sawValue = a.sawValue || why == noGap
		return len(found) > 0
	})
}

// names claims nothing of records that were not read, or could not be decoded.
func (a *absences) names() (all []string) {
	for _, c := range a.fields {
		if name := "the field " + c.name; a.sawValue && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	for _, h := range a.headers {
		if a.sawRecord {
			all = append(all, "the header "+h.Name)
		}
	}
	return all
}
