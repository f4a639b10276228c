package cluster

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
)

// Nearly all keys of a large view are assignments in the controller's form. They are written and read
// here without encoding/json, which would pass over each of them several times. The format is the same.

const (
	keysField                = `,"keys":[`
	keyField, valueFieldName = `{"key":"`, `","value":`
	createField, modField    = `,"create_revision":`, `,"mod_revision":`
	keyOverhead              = 96 // bytes around a key and its value, or a few more
)

// encodeView returns dv, which has no keys yet, with items as its keys.
func encodeView(dv diskView, items map[string]item) ([]byte, error) {
	size := 1 << 10
	for rel, it := range items {
		size += len(rel) + len(it.value) + keyOverhead
	}
	out := bytes.NewBuffer(make([]byte, 0, size))
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	dv.Keys = []diskKey{}
	if err := enc.Encode(dv); err != nil {
		return nil, err
	}
	const end = "]}\n"
	out.Truncate(out.Len() - len(end))
	for i, rel := range slices.Sorted(maps.Keys(items)) {
		if i > 0 {
			out.WriteByte(',')
		}
		it := items[rel]
		if _, ok := decodeInShard(it.value); ok && isPlain(rel) && it.lease == 0 && it.good == nil && !it.gone {
			b := append(append(append(append(out.AvailableBuffer(), keyField...), rel...), valueFieldName...), it.value...)
			b = strconv.AppendInt(append(b, createField...), it.createRevision, 10)
			out.Write(append(strconv.AppendInt(append(b, modField...), it.modRevision, 10), '}'))
			continue
		}
		if err := enc.Encode(diskKeyOf(rel, it)); err != nil {
			return nil, err
		}
		out.Truncate(out.Len() - len("\n"))
	}
	out.WriteString(end)
	return out.Bytes(), nil
}

func diskKeyOf(rel string, it item) diskKey {
	dk := diskKey{Key: rel, CreateRevision: it.createRevision, ModRevision: it.modRevision, Lease: it.lease, Good: it.good, Gone: it.gone}
	// RawMessage is compacted when it is written, so only a value that survives that unchanged is written as JSON.
	var compact bytes.Buffer
	if json.Compact(&compact, it.value) == nil && bytes.Equal(compact.Bytes(), it.value) {
		dk.Value = it.value
	} else {
		dk.Bytes = it.value
	}
	return dk
}

// decodeView is json.Unmarshal. The values of the result may be parts of data.
func decodeView(data []byte) (dv diskView, err error) {
	if dv, ok := decodeAsWritten(data); ok {
		return dv, nil
	}
	err = json.Unmarshal(data, &dv)
	return dv, err
}

// decodeAsWritten fails unless the keys are the last field before the checksum, with no space between them.
func decodeAsWritten(data []byte) (dv diskView, ok bool) {
	head, rest, ok := bytes.Cut(data, []byte(keysField))
	if !ok || bytes.Count(head, []byte("{")) != 1 {
		return dv, false
	}
	keys := []diskKey{}
	for more := !bytes.HasPrefix(rest, []byte("]")); more; rest, more = bytes.CutPrefix(rest, []byte(",")) {
		dk, after, plain := cutAssignment(rest)
		if !plain {
			dec := json.NewDecoder(bytes.NewReader(rest))
			if dk = (diskKey{}); dec.Decode(&dk) != nil {
				return dv, false
			}
			after = rest[dec.InputOffset():]
		}
		keys, rest = append(keys, dk), after
	}
	ends := bytes.HasPrefix(rest, []byte("]}")) || bytes.HasPrefix(rest, []byte(`],"crc32c":`)) && bytes.Count(rest, []byte(",")) == 1
	if !ends || json.Unmarshal(slices.Concat(head, []byte(keysField), rest), &dv) != nil {
		return diskView{}, false
	}
	dv.Keys = keys
	return dv, true
}

// cutAssignment reads a key that encodeView has written by itself.
func cutAssignment(text []byte) (dk diskKey, rest []byte, ok bool) {
	const longest = 4 << 10 // no search goes further
	near, ok := bytes.CutPrefix(text[:min(len(text), longest)], []byte(keyField))
	key, near, _ := bytes.Cut(near, []byte(valueFieldName))
	value, near, _ := bytes.Cut(near, []byte(createField))
	created, near, isNumber := cutNumber(near)
	near, hasField := bytes.CutPrefix(near, []byte(modField))
	modified, near, isNumberToo := cutNumber(near)
	near, ends := bytes.CutPrefix(near, []byte("}"))
	if ok = ok && isNumber && hasField && isNumberToo && ends && isPlain(key); ok {
		_, ok = decodeInShard(value)
	}
	if !ok {
		return dk, nil, false
	}
	return diskKey{Key: string(key), Value: slices.Clip(value), CreateRevision: created, ModRevision: modified}, text[min(len(text), longest)-len(near):], true
}
