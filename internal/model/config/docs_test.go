package config

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/reference/settings.md")

func TestDocumented(t *testing.T) {
	const (
		path    = "../../../docs/reference/settings.md"
		command = "go test ./internal/model/config -run TestDocumented -update"
		marker  = "<!-- from here on generated: " + command + " -->\n"
	)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(text), marker)
	defaultsOfTopics := index(derived())
	own := slices.DeleteFunc(slices.Clone(BrokerNames()), func(name string) bool { return defaultsOfTopics[name] != nil })
	want := head + marker +
		settingsSection("Topics", "Default for all topics", TopicNames(), topicDefs, brokerDefaults) +
		settingsSection("Groups", "Range", GroupNames(), groupDefs, defaultRange) +
		settingsSection("Brokers", "Can be set", own, brokerDefs, func(d *Def) string { return map[bool]string{false: "Yes", true: "No"}[d.ReadOnly] })
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Errorf("%s is out of date: %s", path, command)
	}
}

// settingsSection has a table of the settings that have an effect, and a list of the others.
func settingsSection(title, column string, names []string, defs map[string]*Def, cell func(*Def) string) string {
	text := fmt.Sprintf("\n## %s\n\n| Setting | Default | Meaning | %s | Mirrored | A change loses |\n|---|---|---|---|---|---|\n", title, column)
	var reasons []string
	inert := map[string][]string{}
	for _, name := range names {
		d := defs[name]
		if d.Inert == "" {
			text += fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", name, shownDefault(d), d.Doc, cell(d), cmp.Or(d.Mirror, Local), shownRisks(d))
			continue
		}
		if inert[d.Inert] == nil {
			reasons = append(reasons, d.Inert)
		}
		inert[d.Inert] = append(inert[d.Inert], name)
	}
	text += "\nThese are accepted without effect:\n\n"
	for _, reason := range reasons {
		text += fmt.Sprintf("- `%s`, because %s.\n", strings.Join(inert[reason], "`, `"), reason)
	}
	return text
}

func shownRisks(d *Def) string {
	if len(d.Loses()) == 0 {
		return "Nothing"
	}
	if d.Decides != "" {
		return "As `" + d.Decides + "`"
	}
	var parts []string
	for _, r := range d.Risks {
		part := fmt.Sprintf("**%s**: %s", strings.ReplaceAll(string(r.Kind), "_", " "), r.When)
		if r.If != "" {
			part += ", if " + string(r.If)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

func shownDefault(d *Def) string {
	switch {
	case d.FlagDefault != "":
		return d.FlagDefault
	case d.Default == "9223372036854775807" || d.Default == "2147483647":
		return "unlimited"
	}
	return cmp.Or(WithUnit(d.Name, d.Default), d.Default)
}

func brokerDefaults(d *Def) string {
	var names []string
	for _, s := range Synonyms(d.Name) {
		names = append(names, "`"+s.Name+"`")
	}
	return strings.Join(names, ", ")
}

func defaultRange(d *Def) string {
	low, high := Brokers{}.boundsOf(d.Name)
	if low.Def == nil {
		return ""
	}
	return shownDefault(low.Def) + " to " + shownDefault(high.Def)
}
