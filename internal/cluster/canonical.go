package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Operators write "2" or 2.0 for 2, and "7d" for 604800000. The controller rewrites such a value in its
// canonical form.

var errNotCanonical = errors.New("the controller has not converted its numbers and units yet")

// converts reports whether a value that was put at a revision may be converted. An older one stays
// without effect, as under 0.2.0, so that an upgrade applies no forgotten retention or operation.
func (l Level) converts(revision int64) bool {
	return l.Level >= featurelevel.Merges && revision > l.ModRevision
}

// awaitsController reports whether the controller may resolve a reason in View.Broken, so nodes do not log it.
func awaitsController(reason string) bool {
	return reason == errIncomplete.Error() || reason == errUnsized.Error() || reason == errNotCanonical.Error() || reason == errMirrorIncomplete.Error()
}

// putValue applies a key's value. It returns errNotCanonical if the controller is to rewrite it.
func (d *draft) putValue(k parsedKey, it item) error {
	err := k.field.put(d, k, it)
	if !d.next.Level.converts(it.modRevision) {
		if k.kind == kindTopic && err != nil && awaitsController(err.Error()) {
			return cmp.Or(checkPlainTopic(it.value), err)
		}
		return err
	}
	if err == nil && k.kind != kindBrokerConfig && k.kind != groupConfigs || len(it.value) > maxTxnBytes {
		return err
	}
	converted := it
	if converted.value = canonical(k.kind, it.value); bytes.Equal(converted.value, it.value) {
		return err
	}
	if err := k.field.put(revise(d.keys, new(View), nil), k, converted); err != nil {
		return err
	}
	if k.kind == kindBrokerConfig {
		// Ignoring a unit even briefly could let a shorter default retention apply.
		_ = k.field.put(d, k, converted) // validated above
	}
	return errNotCanonical
}

// checkPlainTopic refuses a topic's value that needs a conversion which 0.2.0 lacks.
func checkPlainTopic(value []byte) error {
	var typed typedTopic
	if err := textio.Unmarshal(value, &typed); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(typed.Config)) {
		if def, known := config.Topic(name); known && string(typed.Config[name]) != "null" {
			text, err := config.Plain(name, unquoted(typed.Config[name]))
			if err = cmp.Or(err, def.Check(text)); err != nil {
				return fmt.Errorf("config: %w", err)
			}
		}
	}
	return nil
}

// rewrite replaces a key's value by its canonical form.
func (f *Fenced) rewrite(ctx context.Context, v *View, rel string) (int64, error) {
	kv, err := f.readAsViewed(ctx, v, f.s.keys.base+rel)
	if kv == nil {
		return 0, err
	}
	var b batch
	if err := b.put(string(kv.Key), kv.ModRevision, json.RawMessage(canonical(parseKey(rel).kind, kv.Value))); err != nil {
		return 0, err
	}
	return f.commit(ctx, b, 0)
}

// canonical converts what it can, and keeps the rest. Like the functions below, it returns the same
// bytes if there is nothing to convert. Topics are converted by parseTopic.
func canonical(kind keyKind, value []byte) []byte {
	switch kind {
	case kindOp:
		return canonicalFields(value, fieldTypes[Op]())
	case kindRebalance:
		return canonicalFields(value, fieldTypes[Rebalance]())
	case kindBrokerConfig:
		return canonicalConfig(value, config.Broker)
	case groupConfigs:
		return canonicalConfig(value, config.Group)
	case kindQuota:
		return convertFields(value, canonicalQuota)
	}
	return value
}

func convertFields(object []byte, convert func(name string, value []byte) []byte) []byte {
	var fields map[string]json.RawMessage
	if textio.Unmarshal(object, &fields) != nil {
		return object
	}
	changed := false
	for name, value := range fields {
		fields[name] = convert(name, value)
		changed = changed || !bytes.Equal(fields[name], value)
	}
	if converted, err := Encode(fields); changed && err == nil {
		return converted
	}
	return object
}

func canonicalFields(object []byte, types map[string]reflect.Type) []byte {
	return convertFields(object, func(name string, value []byte) []byte {
		if t := types[strings.ToLower(name)]; t != nil {
			return canonicalValue(value, t)
		}
		return value
	})
}

func canonicalValue(value []byte, t reflect.Type) []byte {
	switch t.Kind() {
	case reflect.Pointer:
		return canonicalValue(value, t.Elem())
	case reflect.Int16, reflect.Int32, reflect.Int64:
		if n, err := units.ParseInt(unquoted(value)); err == nil {
			return strconv.AppendInt(nil, n, 10)
		}
	case reflect.Bool:
		if b, err := units.ParseBool(unquoted(value)); err == nil {
			return strconv.AppendBool(nil, b)
		}
	case reflect.Map:
		return convertFields(value, func(_ string, item []byte) []byte { return canonicalValue(item, t.Elem()) })
	case reflect.Slice:
		var items []json.RawMessage
		if json.Unmarshal(value, reflect.New(t).Interface()) != nil && json.Unmarshal(value, &items) == nil {
			for i := range items {
				items[i] = canonicalValue(items[i], t.Elem())
			}
			value, _ = Encode(items) // each is valid JSON
		}
	}
	return value
}

func canonicalQuota(name string, value []byte) []byte {
	if value[0] != '"' {
		return value
	}
	text := strings.TrimSpace(unquoted(value))
	if _, err := strconv.ParseFloat(text, 64); err == nil && json.Valid([]byte(text)) {
		return []byte(text)
	}
	if n, err := units.ParseSize(text); err == nil && (name == auth.ProducerByteRate || name == auth.ConsumerByteRate) {
		return strconv.AppendInt(nil, n, 10)
	}
	return value
}

func canonicalConfig(object []byte, find func(string) (*config.Def, bool)) []byte {
	return convertFields(object, func(field string, settings []byte) []byte {
		if !strings.EqualFold(field, "config") {
			return settings
		}
		return convertFields(settings, func(name string, value []byte) []byte {
			if def, known := find(name); known && string(value) != "null" {
				if text, err := settingText(def, value); err == nil && (value[0] != '"' || text != unquoted(value)) {
					value, _ = Encode(text) // a string always encodes
				}
			}
			return value
		})
	})
}

// settingText converts a setting's JSON value to the text that Kafka's protocol carries, and validates it.
func settingText(def *config.Def, value []byte) (string, error) {
	var items []string
	if def.Type == config.List && json.Unmarshal(value, &items) == nil && len(items) > 0 {
		return plainSetting(def, strings.Join(items, ","))
	}
	return plainSetting(def, unquoted(value))
}

func plainSetting(def *config.Def, typed string) (string, error) {
	text, err := config.Plain(def.Name, typed)
	if err != nil || def.Check(text) == nil {
		return text, err
	}
	if n, err := units.ParseInt(text); err == nil && slices.Contains([]config.Type{config.Short, config.Int, config.Long}, def.Type) {
		text = strconv.FormatInt(n, 10)
	} else if b, err := units.ParseBool(text); err == nil && def.Type == config.Boolean {
		text = strconv.FormatBool(b)
	}
	return text, def.Check(text)
}

// unquoted returns the content of a JSON string, and the text of any other JSON value.
func unquoted(value []byte) string {
	text := string(value)
	_ = json.Unmarshal(value, &text) // leaves text alone if it is no string
	return text
}
