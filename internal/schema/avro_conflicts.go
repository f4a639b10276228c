package schema

import (
	"cmp"
	"slices"
)

// avroPromotions lists the other types that a reader's type can read.
var avroPromotions = map[string][]string{
	"long":   {"int"},
	"float":  {"int", "long"},
	"double": {"int", "long", "float"},
	"bytes":  {"string"},
	"string": {"bytes"},
}

// avroChecker applies Avro's schema resolution. Like Apache's Java library, it ignores logical types.
type avroChecker struct{ *checker }

func (t *avroType) shortName() string {
	_, short := splitName(t.name)
	return short
}

func (t *avroType) describe() string {
	if t.name == "" {
		return t.kind
	}
	return t.kind + " " + t.name
}

func (c avroChecker) reads(r, w *avroType) []Conflict {
	return c.once([2]*avroType{r, w}, func() []Conflict {
		switch {
		case w.kind == "union":
			var found conflicts
			for _, branch := range w.branches {
				found.add(c.reads(r, branch))
			}
			return found
		case r.kind == "union":
			return c.union(r, w)
		case !c.matches(r, w):
			remedy := ""
			if r.kind == w.kind {
				remedy = "; add the writer's name to the reader's aliases"
			}
			return conflict("the reader's %s cannot read the writer's %s%s", r.describe(), w.describe(), remedy)
		case r.kind == "record":
			return c.record(r, w)
		case r.kind == "enum":
			return c.enum(r, w)
		case r.items != nil:
			return c.under("[]", c.reads(r.items, w.items))
		case r.size != w.size:
			return conflict("the reader's size is %d bytes, and the writer's is %d", r.size, w.size)
		}
		return nil
	})
}

// matches compares only kinds and names. A name matches in any namespace, but an alias does not.
func (c avroChecker) matches(r, w *avroType) bool {
	if !c.spend(1 + len(r.name)/32 + len(r.aliases)*(1+len(r.name)/32)) {
		return false
	}
	if r.kind != w.kind {
		return slices.Contains(avroPromotions[r.kind], w.kind)
	}
	namespace, short := splitName(r.name)
	return short == w.shortName() ||
		slices.ContainsFunc(r.aliases, func(alias any) bool { return fullName(namespace, alias.(string)) == w.name })
}

func (c avroChecker) union(r, w *avroType) (found []Conflict) {
	for _, branch := range r.branches {
		if c.matches(branch, w) {
			if found = c.reads(branch, w); len(found) == 0 {
				return nil
			}
		}
	}
	if len(found) == 0 {
		return conflict("the reader's union has no branch for the writer's %s; add one", w.describe())
	}
	return found
}

func (c avroChecker) record(r, w *avroType) []Conflict {
	if !c.spend(2 * (len(r.fields) + len(w.fields))) {
		return stopped
	}
	written := make(map[string]*avroField, len(w.fields))
	for i, f := range w.fields {
		c.spend(len(f.name) / 32)
		written[f.name] = &w.fields[i]
	}
	var found conflicts
	for _, f := range r.fields {
		c.spend(len(f.name) / 32)
		found.add(c.under("."+f.name, c.field(f, written)))
	}
	return found
}

func (c avroChecker) field(f avroField, written map[string]*avroField) []Conflict {
	source := written[f.name]
	for _, alias := range f.aliases {
		c.spend(1 + len(alias.(string))/32)
		other := written[alias.(string)]
		if other != nil && source != nil && other != source {
			return conflict("the reader's field matches both %s and %s of the writer; remove an alias", source.name, other.name)
		}
		source = cmp.Or(source, other)
	}
	if source != nil {
		return c.reads(f.typ, source.typ)
	}
	if !f.hasDefault {
		return conflict("the reader has this field, and the writer does not; give it a default")
	}
	return nil
}

func (c avroChecker) enum(r, w *avroType) []Conflict {
	if r.hasDefault {
		return nil
	}
	known := make(map[string]bool)
	for _, symbol := range r.symbols {
		known[symbol] = c.spend(2 + len(symbol)/32)
	}
	for _, symbol := range w.symbols {
		if !c.spend(1+len(symbol)/32) || !known[symbol] {
			return conflict("the reader's enum lacks the writer's symbol %.100s; add it, or give the enum a default", symbol)
		}
	}
	return nil
}
