package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
)

// generatedKey matches object keys that are data rather than names: numbers, and IDs
// that end in random hex digits. It also matches the last segment of a key like "op/ID".
var generatedKey = regexp.MustCompile(`(^|/)(\d+|[^/]*-[0-9a-f]{8,12})$`)

// JSONFields adds the path and type of every field in data, a sequence of JSON values.
// Keys that are generated or among topics become "*", since they name data and not fields.
func JSONFields(facts Facts, where string, data []byte, topics ...string) error {
	var add func(path string, v any)
	add = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, field := range v {
				if slices.Contains(topics, key) {
					key = unknown
				}
				key = generatedKey.ReplaceAllString(key, "${1}"+unknown)
				facts.Add("%s: field %s.%s", where, path, key)
				add(path+"."+key, field)
			}
		case []any:
			for _, element := range v {
				add(path+"[]", element)
			}
		case string:
			facts.Add("%s: field %s is a string", where, path)
		case float64:
			facts.Add("%s: field %s is a number", where, path)
		case bool:
			facts.Add("%s: field %s is a boolean", where, path)
		}
	}
	for decoder := json.NewDecoder(bytes.NewReader(data)); ; {
		var v any
		if err := decoder.Decode(&v); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		add("", v)
	}
}
