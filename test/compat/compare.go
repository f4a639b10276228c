package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
)

// Tolerance names the values that differ between two runs of one version. Its patterns
// are matched against paths such as "raftsman node list -o json => .out[0].pid".
type Tolerance struct {
	Varying   *regexp.Regexp // only field names and types are compared
	Transient *regexp.Regexp // may also be absent
}

// Differences compares two decoded JSON values, and returns one "PATH: OLD -> NEW" for
// each difference. Fields and settings that only current has are not differences.
func (t Tolerance) Differences(path string, released, current any) (all []string) {
	if reflect.DeepEqual(released, current) {
		return nil
	}
	if t.Transient.MatchString(path) {
		return changedTypes(path, released, current)
	}
	if current != (absent{}) && t.Varying.MatchString(path) {
		before, now := Facts{}, Facts{}
		t.addShape(before, path, released)
		t.addShape(now, path, current)
		for _, fact := range Lost(before, now) {
			all = append(all, fact+" -> absent")
		}
		if len(all) > 0 {
			return all
		}
		return changedTypes(path, released, current)
	}
	switch before := settingsByName(released).(type) {
	case map[string]any:
		if now, ok := settingsByName(current).(map[string]any); ok {
			for _, key := range slices.Sorted(maps.Keys(before)) {
				value, ok := now[key]
				if !ok {
					value = absent{}
				}
				all = append(all, t.Differences(path+"."+key, before[key], value)...)
			}
			return all
		}
	case []any:
		if now, ok := current.([]any); ok && len(now) == len(before) {
			for i := range before {
				all = append(all, t.Differences(fmt.Sprintf("%s[%d]", path, i), before[i], now[i])...)
			}
			return all
		}
	}
	return []string{fmt.Sprintf("%s: %s -> %s", path, show(released), show(current))}
}

// absent stands for a missing field, which is not the same as null.
type absent struct{}

func show(v any) string {
	if v == (absent{}) {
		return "absent"
	}
	text, _ := json.Marshal(v) // it was decoded from JSON
	return string(text)
}

// settingsByName turns a list of {"name", "value"} into an object, and returns any other
// value unchanged.
func settingsByName(v any) any {
	list, _ := v.([]any)
	byName, valued := make(map[string]any), false
	for _, element := range list {
		object, _ := element.(map[string]any)
		if name, ok := object["name"].(string); ok {
			byName[name], valued = object, valued || object["value"] != nil
		}
	}
	if !valued || len(byName) < len(list) {
		return v
	}
	return byName
}

// numberedKey matches object keys that are data rather than names, such as "3" and "node/3".
var numberedKey = regexp.MustCompile(`(^|/)\d+$`)

// addShape adds the path and type of every scalar in v that is not transient.
func (t Tolerance) addShape(facts Facts, path string, v any) {
	walkJSON(path, v, func(path, kind string) bool {
		if t.Transient.MatchString(path) {
			return false
		}
		if kind != anObject && kind != aList {
			facts.Add("%s: %s", path, kind)
		}
		return true
	})
}

// changedTypes reports the paths that both values have, but with no type in common.
func changedTypes(path string, released, current any) (all []string) {
	types := func(v any) map[string][]string {
		byPath := make(map[string][]string)
		walkJSON(path, v, func(path, kind string) bool {
			byPath[path] = append(byPath[path], kind)
			return true
		})
		return byPath
	}
	before, now := types(released), types(current)
	for _, at := range slices.Sorted(maps.Keys(before)) {
		if now[at] != nil && !slices.ContainsFunc(before[at], func(kind string) bool { return slices.Contains(now[at], kind) }) {
			all = append(all, fmt.Sprintf("%s: %s -> %s", at, before[at][0], now[at][0]))
		}
	}
	return all
}

const anObject, aList = "an object", "a list"

// walkJSON visits each value but null, and its contents if visit returns true. The
// elements of a list share one path.
func walkJSON(path string, v any, visit func(path, kind string) bool) {
	switch v := v.(type) {
	case map[string]any:
		if visit(path, anObject) {
			for key, field := range v {
				walkJSON(path+"."+numberedKey.ReplaceAllString(key, "${1}"+unknown), field, visit)
			}
		}
	case []any:
		if visit(path, aList) {
			for _, element := range v {
				walkJSON(path+"[]", element, visit)
			}
		}
	case string:
		visit(path, "a string")
	case float64:
		visit(path, "a number")
	case bool:
		visit(path, "a boolean")
	}
}
