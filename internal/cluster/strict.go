package cluster

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/raftsman/raftsman/internal/textio"
)

// Values that operators write by hand are checked field by field: a misspelt or missing
// field would be read as zero, and so act on another partition or undo a setting.

// checkFields refuses a value of type T that has an unknown field or lacks a required one.
func checkFields[T any](data []byte, required ...string) error {
	if err := textio.UnmarshalStrict(data, new(T)); err != nil {
		return fmt.Errorf("%w (the fields are %s)", err, strings.Join(fieldNames[T](), ", "))
	}
	for _, name := range required {
		if !hasField(data, name) {
			return fmt.Errorf("missing field %q", name)
		}
	}
	return nil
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

func fieldNames[T any]() (names []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

// setStrict is set for a value that operators write. If only its fields are wrong and no
// good value is known, the view gets what can be read of it: earlier versions accepted it.
func setStrict[K comparable, V any](d *draft, kind keyKind, m *map[K]V, old map[K]V, key K, it item, check func(*V) error, required ...string) error {
	last, known := (*m)[key]
	if !known {
		last, known = old[key]
	}
	if err := set(d, kind, m, old, key, it, check); err != nil {
		return err
	}
	err := checkFields[V](it.value, required...)
	if err != nil && known {
		(*m)[key] = last
	}
	return err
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
