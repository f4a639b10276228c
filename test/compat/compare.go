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
	if reflect.DeepEqual(released, current) || t.Transient.MatchString(path) {
		return nil
	}
	if current != (absent{}) && t.Varying.MatchString(path) {
		before, now := Facts{}, Facts{}
		t.addShape(before, path, released)
		t.addShape(now, path, current)
		for _, fact := range Lost(before, now) {
			all = append(all, fact+" -> absent")
		}
		return all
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

// addShape adds the path and type of every scalar in v, merging the elements of each list.
func (t Tolerance) addShape(facts Facts, path string, v any) {
	if t.Transient.MatchString(path) {
		return
	}
	switch v := v.(type) {
	case map[string]any:
		for key, field := range v {
			t.addShape(facts, path+"."+numberedKey.ReplaceAllString(key, "${1}"+unknown), field)
		}
	case []any:
		for _, element := range v {
			t.addShape(facts, path+"[]", element)
		}
	case string:
		facts.Add("%s: a string", path)
	case float64:
		facts.Add("%s: a number", path)
	case bool:
		facts.Add("%s: a boolean", path)
	}
}
