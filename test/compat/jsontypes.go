package compat

import (
	"go/ast"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Document is a JSON object that the source declares.
type Document struct {
	Where  string // FILE:LINE, for messages only
	Fields Facts  // the names at its top level
	Facts  Facts  // path, type and presence of all fields, nested ones included
}

// Documents returns every struct that has a json tag, and every map[string]any literal
// whose keys look like field names.
func (s *Source) Documents() []Document {
	var all []Document
	maps := make(map[types.Object]Document)
	literals := make(map[ast.Expr]Document)
	s.inspect(func(n ast.Node) {
		switch n := n.(type) {
		case *ast.StructType:
			if t, ok := s.info.TypeOf(n).(*types.Struct); ok && hasJSONTag(t) {
				d := Document{s.position(n), Facts{}, Facts{}}
				d.addFields("", t, []*types.Struct{t})
				all = append(all, d)
			}
		case *ast.CompositeLit:
			if d, ok := s.mapDocument(n); ok {
				all, literals[n] = append(all, d), d
			}
		}
	})
	for variable, values := range s.flow.assigned {
		if d, ok := literals[values[0]]; ok {
			maps[variable] = d
		}
	}
	s.inspect(func(n ast.Node) { // keys that are added to such a map later
		if index, ok := n.(*ast.IndexExpr); ok {
			d, isDocument := maps[s.flow.object(index.X)]
			if key, ok := s.flow.constant(index.Index); ok && isDocument {
				d.addName("", key)
			}
		}
	})
	return all
}

var fieldName = regexp.MustCompile(`^\w+$`)

func (s *Source) mapDocument(literal *ast.CompositeLit) (Document, bool) {
	t, ok := s.info.TypeOf(literal).Underlying().(*types.Map)
	if !ok || !types.IsInterface(t.Elem()) || len(literal.Elts) == 0 {
		return Document{}, false
	}
	d := Document{s.position(literal), Facts{}, Facts{}}
	for _, element := range literal.Elts {
		key, _ := s.flow.constant(element.(*ast.KeyValueExpr).Key)
		if !fieldName.MatchString(key) {
			return Document{}, false
		}
		d.addName("", key)
	}
	return d, true
}

func hasJSONTag(t *types.Struct) bool {
	for i := range t.NumFields() {
		if _, ok := reflect.StructTag(t.Tag(i)).Lookup("json"); ok {
			return true
		}
	}
	return false
}

// addName records a field of the object at parent and returns the field's path.
func (d Document) addName(parent, name string) string {
	if parent == "" {
		d.Fields[name] = true
	}
	d.Facts[parent+"."+name] = true
	return parent + "." + name
}

// addFields follows the rules of encoding/json. open holds the enclosing structs, to end
// recursive types.
func (d Document) addFields(parent string, t *types.Struct, open []*types.Struct) {
	for i := range t.NumFields() {
		field, tag := t.Field(i), reflect.StructTag(t.Tag(i)).Get("json")
		if tag == "-" {
			continue
		}
		options := strings.Split(tag, ",")
		name, options := options[0], options[1:]
		if embedded, ok := deref(field.Type()).Underlying().(*types.Struct); ok && field.Embedded() && name == "" {
			if !slices.Contains(open, embedded) {
				d.addFields(parent, embedded, append(open, embedded))
			}
			continue
		}
		if !field.Exported() {
			continue
		}
		if name == "" {
			name = field.Name()
		}
		path := d.addName(parent, name)
		if !slices.Contains(options, "omitempty") && !slices.Contains(options, "omitzero") {
			d.Facts.Add("%s is never omitted", path)
		}
		if slices.Contains(options, "string") {
			d.Facts.Add("%s is a string", path)
		} else {
			d.addType(path, field.Type(), open)
		}
	}
}

func (d Document) addType(path string, t types.Type, open []*types.Struct) {
	t = deref(t)
	if types.TypeString(t, nil) == "encoding/json.RawMessage" { // takes whatever the field took before
		for _, kind := range []string{"boolean", "string", "number"} {
			d.Facts.Add("%s is a %s", path, kind)
		}
	}
	for _, method := range []string{"MarshalJSON", "MarshalText"} {
		if m, _, _ := types.LookupFieldOrMethod(t, true, nil, method); m != nil {
			d.Facts.Add("%s has its own encoding", path)
			return
		}
	}
	switch t := t.Underlying().(type) {
	case *types.Basic:
		switch {
		case t.Info()&types.IsBoolean != 0:
			d.Facts.Add("%s is a boolean", path)
		case t.Info()&types.IsString != 0:
			d.Facts.Add("%s is a string", path)
		default:
			d.Facts.Add("%s is a number", path)
		}
	case *types.Slice:
		if types.Identical(t.Elem(), types.Typ[types.Byte]) {
			d.Facts.Add("%s is base64", path)
		} else {
			d.addType(path+"[]", t.Elem(), open)
		}
	case *types.Array:
		d.addType(path+"[]", t.Elem(), open)
	case *types.Map:
		d.addType(path+".*", t.Elem(), open)
	case *types.Struct:
		if !slices.Contains(open, t) {
			d.addFields(path, t, append(open, t))
		}
	}
}

func deref(t types.Type) types.Type {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		return deref(p.Elem())
	}
	return t
}
