package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/model/config"
)

// Values that operators write by hand are checked field by field: a misspelt or missing
// field would be read as zero, and so act on another partition or undo a setting.

// checkFields refuses a value of type T that has a near miss of a field, or lacks a required one.
// Other unknown fields are ignored. A value with nothing but annotations, such as {}, asks for the
// defaults and needs no field.
func checkFields[T any](data []byte, required ...string) error {
	if reflect.TypeFor[T]() == reflect.TypeFor[Topic]() {
		return checkTopicFields(data)
	}
	var fields map[string]json.RawMessage
	if err := textio.Unmarshal(data, &fields); err != nil {
		return err
	}
	known, onlyAnnotations := fieldTypes[T](), true
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		isKnown := known[strings.ToLower(name)] != nil
		if !isKnown && annotation.MatchString(name) {
			continue
		}
		if onlyAnnotations = false; isKnown {
			continue
		}
		if known["config"] != nil && isSetting(name) {
			return fmt.Errorf(`unknown field %q; settings belong in "config"`, name)
		}
		if meant := nearMiss(data, name, fields[name], known); meant != "" {
			return fmt.Errorf("unknown field %q; did you mean %q?", name, meant)
		}
	}
	if onlyAnnotations {
		return nil
	}
	return requireFields(data, required...)
}

// annotation matches the names of fields that are clearly meant for people.
var annotation = regexp.MustCompile(`(?i)^(_?comments?|notes?|description|reason|why|ticket|issue|(\w+_)?by|who|author|owner|team|user|date|time)$`)

// refuseOptions refuses unknown fields that may be meant to change what happens, such as
// "dry_run":true. It is for values that cannot be undone, and that no release accepted with them.
func refuseOptions[T any](data []byte) error {
	var fields map[string]json.RawMessage
	if err := textio.Unmarshal(data, &fields); err != nil {
		return err
	}
	known := fieldTypes[T]()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if known[strings.ToLower(name)] == nil && !annotation.MatchString(name) {
			return fmt.Errorf(`unknown field %q; remarks belong in "comment"`, name)
		}
	}
	return nil
}

func requireFields(data []byte, names ...string) error {
	for _, name := range names {
		if !hasField(data, name) {
			return fmt.Errorf("missing field %q", name)
		}
	}
	return nil
}

// statusFields are written by the controller, so nothing is lost if one is misspelt. The state of a
// NodeWish has its own check.
var statusFields = []string{"state", "reason", "created", "started", "finished", "progress", "generation", "previous_nodes"}

// nearMiss returns the field that an unknown one probably stands for, or "". The value counts too:
// "mode":"slow" is no misspelling of "node".
func nearMiss(data []byte, name string, value json.RawMessage, known map[string]reflect.Type) string {
	meant := suggest.NearestName(strings.ToLower(name), slices.Sorted(maps.Keys(known)))
	if meant == "" || slices.Contains(statusFields, meant) {
		return ""
	}
	fits, absent := json.Unmarshal(value, reflect.New(known[meant]).Interface()) == nil, !hasField(data, meant)
	if fits && absent || !isComment(value) && (fits || absent) {
		return meant
	}
	return ""
}

// isComment reports whether a value is text, and not a number or a truth value in quotes.
func isComment(value json.RawMessage) bool {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return false
	}
	_, notBool := units.ParseBool(text)
	return notBool != nil && !json.Valid([]byte(text))
}

func isSetting(name string) bool {
	name = strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(name))
	_, ofTopic := config.Topic(name)
	_, ofBroker := config.Broker(name)
	_, ofGroup := config.Group(name)
	return ofTopic || ofBroker || ofGroup
}

// hasField matches names as encoding/json does, without regard to case.
func hasField(data []byte, name string) bool {
	var fields map[string]json.RawMessage
	if textio.Unmarshal(data, &fields) != nil {
		return false
	}
	for have := range fields {
		if strings.EqualFold(have, name) {
			return true
		}
	}
	return false
}

func fieldTypes[T any]() map[string]reflect.Type {
	types := make(map[string]reflect.Type)
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			types[name] = f.Type
		}
	}
	return types
}

// checkOp checks the fields of an operation. One that has not begun gets the flaw noted,
// for the controller to refuse it in its key. The flaw of a running one is returned.
func checkOp(op *Op, data []byte) error {
	if op.State.Final() {
		return nil
	}
	err := checkFields[Op](data)
	// This program omits partition 0, and always writes a state.
	if err == nil && op.State == "" && (op.Kind == OpMove || op.Kind == OpTransfer) && op.Shard == 0 && !hasField(data, "partition") {
		err = fmt.Errorf(`%s needs "partition": the number of a partition`, op.Kind)
	}
	if err != nil && op.State != OpRunning {
		op.Flaw, err = err.Error(), nil
	}
	return err
}
