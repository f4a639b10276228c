//go:build system

package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/config"
)

// storedSchemas are the subjects that one call of writeSchemas has registered.
type storedSchemas struct {
	prefix   string         // of the subjects
	versions []storedSchema // without those that were deleted for good
	records  string         // of the topic with the prefix's name, as JSON
}

// storedSchema is a version of a subject, as the registry's API has it.
type storedSchema struct {
	Subject string
	Version int
	ID      int
	field   string // that only this version has
	deleted bool
}

// writeSchemas registers schemas of each format, one with a reference, deletes versions in both ways, sets a
// compatibility level and a mode, and writes a record that needs a schema.
func (u *upgrade) writeSchemas(program string) {
	u.t.Helper()
	if !u.hasLevel8() {
		return
	}
	s := storedSchemas{prefix: fmt.Sprint("typed", len(u.want.schemas))}
	register := func(subject, extension, format, field string, flags ...string) storedSchema {
		field = s.prefix + field
		file := writeText(u.t, filepath.Join(u.Dir, "schema"+extension), fmt.Sprintf(format, field))
		version := storedSchema{field: field}
		u.eventually("a schema of "+subject, func() error {
			return u.cliJSON(program, &version, append([]string{"schema", "register", s.prefix + subject, file}, flags...)...)
		})
		return version
	}
	const avro = `{"type":"record","name":"Order","fields":[{"name":%q,"type":"long","default":0}]}`
	hidden := register("-avro", ".avsc", avro, "hidden")
	hidden.deleted = true
	erased := register("-avro", ".avsc", avro, "erased")
	s.versions = []storedSchema{
		hidden,
		register("-avro", ".avsc", avro, "latest"),
		register("-json", ".json", `{"type":"object","properties":{%q:{"type":"string"}}}`, "property"),
		register("-address", ".proto", `syntax = "proto3"; message Address { string %s = 1; }`, "city"),
		register("-value", ".proto", `syntax = "proto3"; import "address.proto"; message Order { Address %s = 1; }`, "to",
			"--reference", "address.proto="+s.prefix+"-address:1"),
	}
	u.deleteSchema(program, hidden)
	u.deleteSchema(program, erased, "--permanent")
	u.retryCLI(program, "schema", "config", s.prefix+"-avro", "--compatibility", "FULL_TRANSITIVE", "--mode", "READONLY")

	s.records = fmt.Sprintf(`{"%sto":{"%[1]scity":"Oslo"}}`+"\n", s.prefix)
	u.createTopic(program, s.prefix, 1)
	file := writeText(u.t, filepath.Join(u.Dir, "records.jsonl"), s.records)
	if out, err := u.cli(program, "produce", s.prefix, "--file", file, "--value-schema", s.prefix+"-value"); err != nil {
		u.t.Fatalf("produce with a schema: %v\n%s", err, out)
	}
	u.want.schemas = append(u.want.schemas, s)
	u.step("the subjects %s-* are registered", s.prefix)
}

// deleteSchema is not repeated, because a second deletion fails.
func (u *upgrade) deleteSchema(program string, s storedSchema, flags ...string) {
	u.t.Helper()
	if out, err := u.cli(program, append([]string{"schema", "delete", s.Subject, "--yes", "--version", fmt.Sprint(s.Version)}, flags...)...); err != nil {
		u.t.Fatalf("delete %+v: %v\n%s", s, err, out)
	}
}

// checkSchemas checks the registry, and decodes the records with it.
func (u *upgrade) checkSchemas(when string) {
	u.t.Helper()
	for _, s := range u.want.schemas {
		u.eventually(when+": the subjects of "+s.prefix, func() error { return u.compareSchemas(s) })
		u.eventually(when+": the records of "+s.prefix, func() error {
			got, err := u.cli(u.Node(u.liveNodes()[0]).Args[0], "consume", s.prefix, "--decode")
			if got != s.records {
				return errors.Join(err, fmt.Errorf("got %q, want %q", got, s.records))
			}
			return nil
		})
	}
}

func (u *upgrade) compareSchemas(s storedSchemas) error {
	get := func(path string) string { return u.page(u.liveNodes()[0], "/registry"+path) }
	listed := map[string][]int{}
	for _, want := range s.versions {
		var got struct {
			ID     int
			Schema string
		}
		page := get(fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", want.Subject, want.Version))
		if json.Unmarshal([]byte(page), &got) != nil || got.ID != want.ID || !strings.Contains(got.Schema, want.field) {
			return fmt.Errorf("got %s, want %+v", page, want)
		}
		path := "/subjects/" + want.Subject + "/versions"
		listed[path+"?deleted=true"] = append(listed[path+"?deleted=true"], want.Version)
		if !want.deleted {
			listed[path] = append(listed[path], want.Version)
		}
	}
	for path, want := range listed {
		var got []int
		if page := get(path); json.Unmarshal([]byte(page), &got) != nil || !slices.Equal(got, want) {
			return fmt.Errorf("%s has %s, want %v", path, page, want)
		}
	}
	for setting, want := range map[string]string{"/config/": "FULL_TRANSITIVE", "/mode/": "READONLY"} {
		if page := get(setting + s.prefix + "-avro"); !strings.Contains(page, want) {
			return fmt.Errorf("%s has %s, want %s", setting, page, want)
		}
	}
	return nil
}

// backUpSchemas has the release back up the registry, and returns what that holds.
func (u *upgrade) backUpSchemas() []storedSchemas {
	u.t.Helper()
	if u.hasLevel8() {
		u.retryCLI(u.released, "backup", "create", "--quiet", "--no-groups", filepath.Join(u.Dir, "schemas"), config.SchemasTopic)
	}
	return slices.Clone(u.want.schemas)
}

// restoreSchemas has bin/raftsman restore the registry at the mirrors' source, where it is empty.
func (u *upgrade) restoreSchemas(want []storedSchemas) {
	u.t.Helper()
	if !u.hasLevel8() {
		return
	}
	u.source.retryCLI(u.current, "backup", "restore", "--quiet", filepath.Join(u.Dir, "schemas"), "--replication-factor", "1")
	for _, s := range want {
		u.source.eventually("the restored subjects of "+s.prefix, func() error { return u.source.compareSchemas(s) })
	}
}
