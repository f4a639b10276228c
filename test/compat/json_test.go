package compat

import (
	"strings"
	"testing"
)

func TestLostFields(t *testing.T) {
	documents := func(dir string, declarations ...string) []Document {
		return fixture(t, dir+": package p\n"+strings.ReplaceAll(strings.Join(declarations, "\n"), "'", "`")).Documents()
	}
	const (
		small = `type small struct{ ID int 'json:"id"'; Name string 'json:"name"' }`
		large = `type large struct{ ID int 'json:"id"'; Name string 'json:"name"'; Tags []string 'json:"tags,omitempty"' }`
		loose = `func f() any { m := map[string]any{"os": 1, "arch": 2}; m["host"] = 3; return m }`
	)
	released := documents("internal/old", small, large, loose)
	check := func(name, want string, declarations ...string) {
		t.Helper()
		wantReport(t, name, LostFields(released, documents("internal/new", declarations...)), want)
	}
	edit := func(text, old, new string) string { return strings.Replace(text, old, new, 1) }
	check("moved", "", large, loose, small)
	check("field added", "", edit(small, "{", `{ X int 'json:"x"';`), large, loose)
	check("fields now embedded", "", small, `type large struct{ small; Tags []string 'json:"tags,omitempty"' }`, loose)
	check("merged", "", large, loose)
	check("map now a struct", "", small, large, `type host struct{ A int 'json:"os"'; B int 'json:"arch"'; C int 'json:"host"' }`)
	check("removed while a larger struct has it", ".name", edit(small, `"name"`, `"-"`), large, loose)
	check("renamed while a larger struct has it", ".id", edit(small, `"id"`, `"key"`), large, loose)
	check("optional field removed", ".tags", small, edit(large, "tags,omitempty", "-"), loose)
	check("type changed", ".id is a number", edit(small, "int", "string"), large, loose)
	check("now optional", ".id is never omitted", edit(small, `"id"`, `"id,omitempty"`), large, loose)
	check("map key renamed", ".host", small, large, edit(loose, "host", "name"))
	check("document removed", ".arch .host .os", small, large)
}
