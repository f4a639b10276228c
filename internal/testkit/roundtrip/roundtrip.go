// Package roundtrip checks that every field of a type survives being stored and loaded. It fills the
// fields by reflection, so a new one fails the test until it is stored or named as not stored.
package roundtrip

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// Check gives trip a T in which no field is zero, exported or not, and expects the same value back.
// Numbers and strings ascend, durations and times are whole seconds, and slices and maps have two elements.
// Booleans are true, and each is false in one further call. A type that contains itself ends after a few levels.
//
// trip stores and loads the value. It may first change fields that a format restricts, such as an
// enumeration. Each of notStored has the form "Type: field field". Those fields stay zero, and are not compared.
func Check[T any](t testing.TB, trip func(*T) (T, error), notStored ...string) {
	t.Helper()
	w := newWalker(notStored)
	for round, booleans := 0, 0; round <= booleans; round++ {
		var want T
		f := filler{falseAt: round}
		w.walk(&want, f.fill)
		booleans = f.booleans
		for name, met := range w.skip {
			if !met {
				f.problems = append(f.problems, "there is no field "+name)
			}
		}
		if f.problems != nil {
			t.Errorf("%T: %s", want, strings.Join(f.problems, "; "))
			return
		}
		got, err := trip(&want)
		if err != nil {
			t.Errorf("%T: %v", want, err)
			return
		}
		if lost := differences(w.leaves(&want), w.leaves(&got)); lost != nil {
			t.Errorf("%T: store these fields, or name them as not stored:\n%s", want, strings.Join(lost, "\n"))
			return
		}
	}
}

// JSON is Check for a type that encoding/json stores.
func JSON[T any](t testing.TB, notStored ...string) {
	t.Helper()
	Check(t, ThroughJSON[T], notStored...)
}

// ThroughJSON marshals a value, and unmarshals the result.
func ThroughJSON[T any](v *T) (loaded T, err error) {
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &loaded)
	}
	return loaded, err
}

// Each changes every E within the value that root points to.
func Each[E any](root any, change func(*E)) {
	walker{}.walk(root, func(_ string, v reflect.Value) bool {
		e, ok := v.Addr().Interface().(*E)
		if ok {
			change(e)
		}
		return !ok
	})
}

// Unset returns the fields, as "Type.field", that are zero or empty wherever they occur within the value
// that root points to. If that whole value is unset, and is no struct, it returns its type. notStored is as for Check.
func Unset(root any, notStored ...string) []string {
	value := reflect.ValueOf(root).Elem()
	if value.Kind() != reflect.Struct && isEmpty(value) {
		return []string{value.Type().String()}
	}
	w := newWalker(notStored)
	isSet := map[string]bool{}
	w.walk(root, func(_ string, v reflect.Value) bool {
		if _, ok := v.Interface().(encoding.TextMarshaler); ok {
			return false // it is stored whole, as a time or an address is
		}
		if v.Kind() == reflect.Struct {
			for field, f := range v.Fields() {
				name := v.Type().Name() + "." + field.Name
				_, skipped := w.skip[name]
				isSet[name] = isSet[name] || skipped || !isEmpty(f)
			}
		}
		return true
	})
	maps.DeleteFunc(isSet, func(_ string, set bool) bool { return set })
	return slices.Sorted(maps.Keys(isSet))
}

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

// A visitor gets a settable value, and reports whether the walk goes on into it.
type visitor func(path string, v reflect.Value) bool

type walker struct {
	skip map[string]bool // by "Type.field": whether a walk has met it
}

// newWalker returns a walker that skips the fields in notStored, whose lines have the form "Type: field field".
func newWalker(notStored []string) walker {
	w := walker{skip: map[string]bool{}}
	for _, line := range notStored {
		name, fields, _ := strings.Cut(line, ":")
		for field := range strings.FieldsSeq(fields) {
			w.skip[name+"."+field] = false
		}
	}
	return w
}

func (w walker) walk(root any, visit visitor) { w.value("", reflect.ValueOf(root).Elem(), visit) }

func (w walker) value(path string, v reflect.Value, visit visitor) {
	if !visit(path, v) || v.Type() == reflect.TypeFor[time.Time]() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			w.value(path, v.Elem(), visit)
		}
	case reflect.Struct:
		for field, f := range v.Fields() {
			name := v.Type().Name() + "." + field.Name
			if _, skipped := w.skip[name]; skipped {
				w.skip[name] = true
				continue
			}
			w.value(path+"."+field.Name, reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem(), visit)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			w.value(fmt.Sprintf("%s[%d]", path, i), v.Index(i), visit)
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		for _, key := range keys {
			element := reflect.New(v.Type().Elem()).Elem()
			element.Set(v.MapIndex(key))
			w.value(fmt.Sprintf("%s[%v]", path, key), element, visit)
			v.SetMapIndex(key, element)
		}
	}
}

// leaves returns the numbers, strings, booleans and times of a value by their paths.
func (w walker) leaves(root any) map[string]string {
	all := map[string]string{}
	w.walk(root, func(path string, v reflect.Value) bool {
		if at, ok := v.Interface().(time.Time); ok {
			all[path] = at.UTC().String()
		} else if v.CanInt() || v.CanUint() || v.CanFloat() || v.Kind() == reflect.String || v.Kind() == reflect.Bool {
			all[path] = fmt.Sprintf("%#v", v)
		}
		return true
	})
	return all
}

func differences(want, got map[string]string) (lines []string) {
	both := maps.Clone(want)
	maps.Copy(both, got)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		if want[path] != got[path] {
			lines = append(lines, fmt.Sprintf("%s: stored [%s], loaded [%s]", path, want[path], got[path]))
		}
	}
	return lines
}

type filler struct {
	n        int64 // the last number
	booleans int   // so far
	falseAt  int   // counted from 1
	problems []string
}

func (f *filler) fill(path string, v reflect.Value) bool {
	f.n++
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Unix(1e9+f.n, 0).UTC()
		return false
	case *time.Duration:
		*p = time.Duration(f.n) * time.Second
		return false
	case *json.RawMessage:
		*p = fmt.Append(nil, f.n)
		return false
	}
	switch kind := v.Kind(); {
	case (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && recurs(path):
	case kind == reflect.Int8 || kind == reflect.Uint8:
		v.Set(reflect.ValueOf(f.n%127 + 1).Convert(v.Type()))
	case kind == reflect.Int64 || kind == reflect.Uint64: // so that 32 bits cannot hold it
		v.Set(reflect.ValueOf(1<<40 + f.n).Convert(v.Type()))
	case v.CanInt() || v.CanUint() || v.CanFloat():
		v.Set(reflect.ValueOf(f.n).Convert(v.Type()))
	case kind == reflect.String:
		v.SetString(fmt.Sprintf("s%05d", f.n))
	case kind == reflect.Bool:
		f.booleans++
		v.SetBool(f.booleans != f.falseAt)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range 2 {
			key := reflect.New(v.Type().Key()).Elem()
			walker{}.value(path, key, f.fill)
			v.SetMapIndex(key, reflect.Zero(v.Type().Elem()))
		}
	case kind != reflect.Struct && kind != reflect.Array:
		f.problems = append(f.problems, fmt.Sprintf("%s is of kind %s, which cannot be stored", path, kind))
	}
	return true
}

// recurs reports whether a path has passed its last field twice before.
func recurs(path string) bool {
	counts, last := map[string]int{}, ""
	for field := range strings.SplitSeq(path, ".") {
		last, _, _ = strings.Cut(field, "[")
		counts[last]++
	}
	return counts[last] > 2
}
