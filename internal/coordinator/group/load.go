package group

import "fmt"

// load decodes a record's key, and passes the record to the loader for that kind of key.
func (m *Machine) load(rec Record, written int64) error {
	key := reader{src: rec.Key}
	kind := key.int16()
	if key.err != nil || kind < 0 {
		return fmt.Errorf("key %.32x: no version", rec.Key)
	}
	name := key.string()
	switch kind {
	case keyOffsetOld, keyOffset:
		topic := key.string()
		partition := key.int32()
		if key.err != nil {
			return fmt.Errorf("offset key of version %d: %w", kind, key.err)
		}
		if err := m.loadOffset(name, topic, partition, rec.Value, written); err != nil {
			return fmt.Errorf("offset of group %q, topic %q, partition %d: %w", name, topic, partition, err)
		}
	case keyGroup:
		if key.err != nil {
			return fmt.Errorf("group key: %w", key.err)
		}
		if err := loadClassicRecord(m, name, rec.Value); err != nil {
			return fmt.Errorf("group %q: %w", name, err)
		}
	case keySeal:
		if key.err != nil {
			return key.err
		}
		return m.loadSeal(name, rec.Value)
	default:
		if err := m.stage(kind, name, &key, rec.Value); err != nil {
			return fmt.Errorf("consumer group %q, key %d: %w", name, kind, err)
		}
	}
	return nil
}

// openForLoad returns the group that a record of the log is about, and opens it at its first record.
func (m *Machine) openForLoad(name string) *group {
	g := m.groups[name]
	if g == nil {
		g = m.open(name)
		g.everWritten = true
		g.changed = 0 // open has set the present, but only a record can say when the group last changed
	}
	return g
}

// closeIfNothingLoaded removes a group after the tombstone of its last offset or classic record.
func (g *group) closeIfNothingLoaded() {
	if len(g.offsets) == 0 && !g.hasRecords() {
		g.close()
	}
}

// loadOffset sets a partition's offset, or deletes it for a tombstone. written is the record's time in Unix ms.
func (m *Machine) loadOffset(name, topic string, partition int32, value []byte, written int64) error {
	if value == nil {
		if g := m.groups[name]; g != nil {
			g.slot(topic, partition).undecided = nil
			g.drop(topic, partition)
			g.closeIfNothingLoaded()
		}
		return nil
	}
	c, err := readOffset(value)
	if err != nil {
		return err
	}
	c.postdated = c.at > written
	g := m.openForLoad(name)
	o := g.slot(topic, partition)
	o.count(c, o.undecided)
	g.countOffset(o)
	return nil
}

func readOffset(value []byte) (committed, error) {
	r := reader{src: value}
	version := r.int16()
	if r.err != nil || version < 0 {
		return committed{}, fmt.Errorf("value %.32x: no version", value)
	}
	if version > newestOffsetValue {
		return committed{}, fmt.Errorf("value has version %d, newer than %d", version, newestOffsetValue)
	}
	r.flexible = version >= 4
	c := committed{offset: r.int64(), epoch: -1, expires: -1}
	if version >= 3 {
		c.epoch = r.int32()
	}
	c.metadata = interned(r.string())
	c.at = r.int64()
	if version == 1 {
		c.expires = r.int64()
	}
	r.tags(func(tag int, value []byte) {
		if tag == 0 && len(value) == len(c.topicID) {
			copy(c.topicID[:], value)
		} else if tag == originTag {
			c.origin = origin((&reader{src: value}).int16())
		}
	})
	if r.err != nil {
		return committed{}, fmt.Errorf("value of version %d: %w", version, r.err)
	}
	return c, nil
}
