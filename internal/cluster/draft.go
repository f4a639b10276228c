package cluster

import (
	"bytes"
	"maps"
	"strings"
)

// draft builds the next view. It shares each map with the published view until it changes that map.
type draft struct {
	keys    Keys
	old     *View          // has the last valid values of invalid keys
	next    *View          // allocated apart from the draft, so that a published view does not keep old alive
	own     map[any]bool   // addresses of the maps that are no longer shared
	repaged map[int32]bool // nodes whose status joinPages has to rebuild
	// reported is called for every invalid value.
	reported func(rel string, it item, err error)
	changed  Aspects // whose versions were renewed
}

// revise begins a draft with everything the old view holds.
func revise(keys Keys, old *View, reported func(string, item, error)) *draft {
	return &draft{keys: keys, old: old, next: new(*old), own: map[any]bool{}, repaged: map[int32]bool{}, reported: reported}
}

// reload begins an empty draft.
func reload(keys Keys, old *View, reported func(string, item, error)) *draft {
	d := revise(keys, old, reported)
	d.next = &View{Source: old.Source, EtcdClusterID: old.EtcdClusterID, Revision: old.Revision}
	d.note(allAspects)
	return d
}

// loadLevel applies the feature level ahead of the other items, because it decides how they are read.
func (d *draft) loadLevel(items map[string]item) {
	if it, exists := items["level"]; exists {
		_ = putLevel(d, parsedKey{}, it) // reported when the item is put
	}
}

// putAssignments applies most assignments to a draft from reload, much faster than put, and returns the keys
// of all other items. known are the items of the old view, whose assignments stay unless the caller deletes them.
func (d *draft) putAssignments(items, known map[string]item) (rest []string) {
	added, fresh := map[TopicPartition]Assignment{}, d.old.Assignments.Len() == 0
	for rel, it := range items {
		k, was := parseKey(rel), known[rel]
		done := k.kind == kindAssignment && it.good == nil && !it.gone
		if done && fresh {
			a, err := decodeAssignment(it)
			if done = err == nil; done {
				added[TopicPartition{sharedName(k.tp.Topic), k.tp.Partition}] = a
			}
		} else if done {
			done = was.value != nil && !was.bad && was.modRevision == it.modRevision && bytes.Equal(was.value, it.value)
		}
		if done {
			d.noteServed(k, it.modRevision)
		} else {
			rest = append(rest, rel)
		}
	}
	if d.next.Assignments = d.old.Assignments; fresh {
		d.next.Assignments = AssignmentMapOf(added)
	}
	return rest
}

// writable returns a map of the next view that may be changed, cloning it on first use.
func writable[K comparable, V any](d *draft, m *map[K]V) map[K]V {
	if !d.own[m] {
		d.own[m] = true
		*m = maps.Clone(*m)
		if *m == nil {
			*m = map[K]V{}
		}
	}
	return *m
}

// put applies a key's new value. It ignores unknown keys, and lists invalid ones in View.Broken.
func (d *draft) put(rel string, it item) {
	k := parseKey(rel)
	if k.kind == kindUnknown {
		return
	}
	err := d.putValue(k, it)
	d.noteChange(k)
	d.noteServed(k, it.modRevision)
	if err == nil {
		d.clearBroken(rel)
		return
	}
	writable(d, &d.next.Broken)[rel] = err.Error()
	d.note(Layout)
	if !awaitsController(err.Error()) {
		d.reported(rel, it, err)
	}
}

// putItem is put for a key that a node has saved, which may be invalid or missing from etcd. It
// returns the item with bad set if its value is invalid.
func (d *draft) putItem(rel string, it item) item {
	if it.good != nil {
		good := it
		good.value = it.good
		d.put(rel, good)
	}
	d.put(rel, it)
	_, it.bad = d.next.Broken[rel]
	if it.gone {
		writable(d, &d.next.Broken)[rel] = goneReason
	}
	return it
}

// delete applies the deletion of a key.
func (d *draft) delete(rel string) {
	if k := parseKey(rel); k.kind != kindUnknown {
		k.field.delete(d, k)
		d.noteChange(k)
	}
	d.clearBroken(rel)
}

func (d *draft) clearBroken(rel string) {
	if _, was := d.next.Broken[rel]; was {
		delete(writable(d, &d.next.Broken), rel)
		d.note(Layout)
	}
}

// relative cuts the base from a key.
func (k Keys) relative(key []byte) string { return strings.TrimPrefix(string(key), k.base) }
