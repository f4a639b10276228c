package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// typedMirror is a mirror's key as an operator puts it. What it leaves out stays as it was. The
// controller rewrites it as a Mirror, and until then nodes keep the last valid value.
type typedMirror struct {
	Mirror
	Config  map[string]json.RawMessage `json:"config"`  // null removes a setting
	Promote json.RawMessage            `json:"promote"` // null cancels
	Delete  bool                       `json:"delete"`
}

var errMirrorIncomplete = fmt.Errorf("the controller has not completed it yet; it does from feature level %d on", featurelevel.Mirrors)

// decodeMirror accepts only a complete value.
func decodeMirror(value []byte) (Mirror, error) {
	return decode(value, func(m *Mirror) error {
		if m.ID == "" || hasField(value, "delete") {
			return errMirrorIncomplete
		}
		_, _, err := applyMirror(value, Mirror{})
		return cmp.Or(err, m.check())
	})
}

func putMirror(d *draft, k parsedKey, it item) error {
	m, err := decodeMirror(it.value)
	if m.ModRevision = it.modRevision; err != nil {
		if m = d.next.Mirrors[k.name]; m.ID == "" {
			m = d.old.Mirrors[k.name]
		}
		_, _, err = applyMirror(it.value, m)
		err = cmp.Or(err, errMirrorIncomplete)
	}
	if m.ID != "" {
		writable(d, &d.next.Mirrors)[k.name] = m
	}
	return err
}

// applyMirror applies a typed value to the last valid one.
func applyMirror(value []byte, last Mirror) (m Mirror, remove bool, err error) {
	typed := typedMirror{Mirror: last.clone()}
	if err := parseTyped(value, &typed); err != nil {
		return last, false, fmt.Errorf("%w (the fields are from, topics, exclude, credentials, acls, rate, config, replication_factor, paused, promote and delete)", err)
	}
	if m = typed.Mirror; typed.Delete {
		return last, true, nil
	}
	switch string(typed.Promote) {
	case "":
		if hasField(value, "paused") && !m.Paused { // as resume does
			m.Promote = nil
		}
	case "null", "false":
		m.Promote = nil
	case "true":
		m.Promote = new(Promotion)
	default:
		m.Promote = new(Promotion)
		if err := parseTyped(typed.Promote, m.Promote); err != nil {
			return last, false, fmt.Errorf("promote: %w (its fields are topics, force and accept_loss)", err)
		}
	}
	if m.Config, err = typedConfig(last.Config, typed.Config); err != nil {
		return last, false, err
	}
	return m, false, m.check()
}

// parseTyped decodes a mirror or a promotion over what into holds, and refuses unknown fields.
func parseTyped[T any](value []byte, into *T) error {
	if len(value) > maxTxnBytes {
		return fmt.Errorf("%d bytes are too many", len(value))
	}
	types := fieldTypes[T]()
	delete(types, "delete") // only a literal true deletes
	delete(types, "config")
	value = convertFields(canonicalFields(value, types), canonicalMirrorField)
	return cmp.Or(textio.Unmarshal(value, into), checkFields[T](value), refuseOptions[T](value))
}

// canonicalMirrorField converts "a,b" to a list, and "10MiB/s" to a number.
func canonicalMirrorField(name string, value []byte) []byte {
	if value[0] != '"' {
		return value
	}
	switch text := unquoted(value); strings.ToLower(name) {
	case "from", "topics", "exclude":
		if items := config.Items(text); len(items) > 0 { // an empty string must not select everything
			value, _ = Encode(items) // strings always encode
		}
	case "rate":
		if n, err := units.ParseSize(strings.TrimSuffix(text, "/s")); err == nil {
			return strconv.AppendInt(nil, n, 10)
		}
	}
	return value
}

// completeMirror applies the puts since a mirror's last complete value, in order.
func (f *Fenced) completeMirror(ctx context.Context, v *View, name string) (int64, error) {
	if v.MirrorLevel() != nil {
		return 0, nil
	}
	kv, err := f.readAsViewed(ctx, v, f.s.keys.Mirror(name))
	if kv == nil {
		return 0, err
	}
	m, puts := Mirror{ID: uuid.New().String()}, [][]byte{kv.Value}
	truncated, err := f.walkBack(ctx, kv, func(kv *mvccpb.KeyValue) bool {
		if last, err := decodeMirror(kv.Value); err == nil {
			m = last
			return false
		}
		puts = append(puts, kv.Value)
		return true
	})
	if err != nil {
		return 0, err
	}
	if viewed, known := v.Mirrors[name]; known && len(m.From) == 0 &&
		(truncated || !slices.ContainsFunc(puts, func(put []byte) bool { return hasField(put, "from") })) {
		m = viewed
	}
	var remove bool
	var refusal error // of the last put
	for _, put := range slices.Backward(puts) {
		var next Mirror
		if next, remove, refusal = applyMirror(put, m); refusal == nil {
			if m, refusal = v.changeMirror(name, m, next); len(m.From) == 0 { // a new key has no value to go back to
				next.ID, next.Promote, next.Promoted, next.Paused = m.ID, nil, false, !remove
				if m = next; v.CanExclude(m.Exclude) != nil {
					m.Exclude = nil
				}
				maps.DeleteFunc(m.Config, func(name, value string) bool { return v.CanConfigure(map[string]string{name: value}) != nil })
			}
		}
	}
	w := MirrorWriter{f, string(kv.Key), kv.ModRevision}
	if remove {
		var b batch
		if b, refusal = f.s.releaseMirror(ctx, v, name, kv.ModRevision, w.fence); refusal == nil {
			return f.commit(ctx, b, 0)
		} else if !errors.Is(refusal, ErrMirrorBusy) {
			return 0, refusal
		}
	}
	if len(m.From) == 0 {
		return 0, nil
	}
	if refusal != nil { // the put must not stay, or it would act once the obstacle is gone
		m.Refused = strings.TrimPrefix(refusal.Error(), ErrMirrorBusy.Error()+": ")
		f.s.opts.Logger.Warn("a put of a mirror's key was refused", "key", w.key, "err", refusal)
	}
	return w.Put(ctx, m)
}
