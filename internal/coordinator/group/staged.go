package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A group that has a record for each member is loaded in two steps. Load stages the last value of each
// key, and Loaded builds the group from those. So it does not matter which older records compaction
// has removed, even while the log is read.

// stagedTypes are the types of group that are loaded in this way. If the log has the main keys of
// several, the first type wins.
var stagedTypes = []stagedType{
	{formats: consumerFormats, mainKey: keyEpoch, restore: restoreConsumerGroup},
	{formats: shareFormats, mainKey: keyShareEpoch, restore: restoreShareGroup},
}

// stagedType says how to load one type of group.
type stagedType struct {
	formats map[int16]recordFormat // by the kind of key
	mainKey int16                  // the group exists while the log has a value for this key
	// restore converts an empty group, and removes from staged the records that it uses.
	restore func(*group, staged)
}

// recordFormat describes the records with one kind of key. Their values have version 0, which is flexible.
type recordFormat struct {
	named  bool              // the key also names a member or a regular expression
	decode func(*reader) any // reads a value after its version
}

// staged has the last value of each key of one group.
type staged map[stagedKey]stagedValue

// stagedKey is a key without its group.
type stagedKey struct {
	kind int16
	name string // of the member or regular expression
}

type stagedValue struct {
	decoded any
	named   bool // as in its recordFormat
}

// stagedFormat returns the format for a kind of key, if one of stagedTypes uses that kind.
func stagedFormat(kind int16) (recordFormat, bool) {
	for _, t := range stagedTypes {
		if format, ok := t.formats[kind]; ok {
			return format, true
		}
	}
	return recordFormat{}, false
}

// stage keeps a record's value, or drops the kept one for a tombstone. It skips a kind of key that no
// type uses. rest has the part of the key after the group.
func (m *Machine) stage(kind int16, group string, rest *reader, value []byte) error {
	format, ok := stagedFormat(kind)
	if !ok {
		return nil
	}
	key := stagedKey{kind: kind}
	if format.named {
		key.name = rest.string()
	}
	if rest.err != nil {
		return rest.err
	}
	if value == nil {
		delete(m.staged[group], key)
		if len(m.staged[group]) == 0 {
			delete(m.staged, group)
		}
		return nil
	}
	decoded, err := format.read(value)
	if err != nil {
		return err
	}
	if m.staged[group] == nil {
		m.staged[group] = make(staged)
	}
	m.staged[group][key] = stagedValue{decoded: decoded, named: format.named}
	return nil
}

// read checks the version of a value, and decodes it.
func (f recordFormat) read(value []byte) (any, error) {
	r := reader{src: value, flexible: true}
	if version := r.int16(); version != 0 {
		return nil, fmt.Errorf("value has version %d, and only 0 is known", version)
	}
	decoded := f.decode(&r)
	return decoded, r.err
}

// restoreStaged builds the groups from their staged records. It deletes the records that no group
// uses, which an interrupted conversion or deletion has left.
func (m *Machine) restoreStaged() {
	for _, name := range slices.Sorted(maps.Keys(m.staged)) {
		g := m.openForLoad(name)
		records := m.staged[name]
		i := slices.IndexFunc(stagedTypes, func(t stagedType) bool { return records.has(t.mainKey) })
		if i >= 0 && !g.hasRecords() { // a classic record overrides all others
			stagedTypes[i].restore(g, records)
		}
		g.out.records = records.tombstones(name)
		if g.out.busy() {
			g.send()
		} else {
			g.membership.settle()
		}
	}
	m.staged = nil
}

// has reports whether there is a value for a kind of key that names only the group, such as that of its epoch.
func (s staged) has(kind int16) bool {
	_, ok := s[stagedKey{kind: kind}]
	return ok
}

// take removes a value and returns it. It returns the zero value if there is none.
func (s staged) take[V any](kind int16, name string) V {
	key := stagedKey{kind: kind, name: name}
	value, _ := s[key].decoded.(V)
	delete(s, key)
	return value
}

// names returns the members or regular expressions that the keys of one kind name, sorted.
func (s staged) names(kind int16) (names []string) {
	for key := range s {
		if key.kind == kind {
			names = append(names, key.name)
		}
	}
	slices.Sort(names)
	return names
}

// tombstones returns the records that delete all staged keys, in the order of their kinds.
func (s staged) tombstones(group string) (all []Record) {
	keys := slices.SortedFunc(maps.Keys(s), func(a, b stagedKey) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
	for _, key := range keys {
		if s[key].named {
			all = append(all, Record{Key: recordKey(key.kind, group, key.name)})
		} else {
			all = append(all, Record{Key: recordKey(key.kind, group)})
		}
	}
	return all
}
