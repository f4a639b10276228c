package record

import (
	"encoding/binary"
	"hash/crc32"
)

// Cleaner makes what is left of batches. It is one goroutine's.
type Cleaner struct {
	Now     int64 // tombstones whose horizon is not behind it go
	Horizon int64 // of tombstones that no compaction has met before
	Aborted AbortedSet
	Settled int64 // offset below which earlier compactions have settled the transactions

	kept  []record
	body  []byte // records of the result, before compression
	out   []byte
	plain []byte // a committed batch without its transaction
}

// Clean returns what is left of a batch: the batch itself if that is all of it,
// nothing if no record is left, unless hold wants the offsets kept. The result is
// valid until the next call. dead says which records have a later one with
// their key; it is asked once for each, in order.
//
// Records without a key go too, as in Kafka. A batch
// that does not decode, though its CRC is right, stays as it is.
func (c *Cleaner) Clean(b Batch, hold bool, dead func(offset int64, key []byte) bool) (Batch, error) {
	switch {
	case b.Control():
		return c.cleanMarker(b, hold)
	case c.Aborted.Has(b):
		return c.drop(b, hold)
	case b.Transactional():
		c.plain = append(c.plain[:0], b...)
		b = c.plain
		b.setAttributes(b.Attributes() &^ attrTxn)
	}
	var result Batch
	err := b.decoded(func(p []byte) error {
		horizon, seen := b.DeleteHorizon()
		c.kept = c.kept[:0]
		tombstones, base := false, b.BaseOffset()
		err := b.each(p, func(r record) bool {
			gone := dead(base+r.offsetDelta, r.key) || r.key == nil
			if r.value == nil && !gone {
				gone = seen && horizon <= c.Now
				tombstones = tombstones || !gone
			}
			if !gone {
				c.kept = append(c.kept, r)
			}
			return true
		})
		if err != nil {
			return err
		}
		switch all := len(c.kept) == int(b.NumRecords()); {
		case all && (len(c.kept) > 0 || hold) && (!tombstones || seen):
			result = b
		case len(c.kept) == 0 && !hold:
			result = nil
		default:
			if !seen {
				horizon = c.Horizon
			}
			result, err = c.rebuild(b, tombstones, horizon)
		}
		return err
	})
	clear(c.kept)
	return result, err
}

// cleanMarker keeps a control batch until its horizon, for readers that have seen its transaction
// unsettled.
func (c *Cleaner) cleanMarker(b Batch, hold bool) (result Batch, err error) {
	if horizon, seen := b.DeleteHorizon(); seen && horizon <= c.Now && b.BaseOffset() < c.Settled || b.NumRecords() == 0 {
		return c.drop(b, hold)
	} else if seen {
		return b, nil
	}
	err = b.decoded(func(p []byte) error {
		c.kept = c.kept[:0]
		if err := b.each(p, func(r record) bool { c.kept = append(c.kept, r); return true }); err != nil {
			return err
		}
		result, err = c.rebuild(b, true, c.Horizon)
		return err
	})
	clear(c.kept)
	return result, err
}

// drop returns nothing, or with hold an ordinary batch without records.
func (c *Cleaner) drop(b Batch, hold bool) (Batch, error) {
	if !hold {
		return nil, nil
	}
	c.kept = c.kept[:0]
	empty, err := c.rebuild(b, false, 0)
	if err == nil {
		empty.setAttributes(empty.Attributes() &^ (attrTxn | attrControl))
	}
	return empty, err
}

// rebuild makes a batch of the records that are kept. Everything but what tells
// of the records stays: offsets, epoch, producer and sequence.
func (c *Cleaner) rebuild(b Batch, tombstones bool, horizon int64) (Batch, error) {
	attributes := uint16(b.Attributes()) &^ attrHorizon
	oldBase, base, top := b.BaseTimestamp(), b.BaseTimestamp(), b.MaxTimestamp()
	if len(c.kept) > 0 && oldBase+c.kept[0].timeDelta >= -1 {
		base = oldBase + c.kept[0].timeDelta
	}
	if tombstones {
		attributes |= attrHorizon
		base = horizon
	}
	c.body = c.body[:0]
	if !b.LogAppendTime() {
		top = -1
	}
	for _, r := range c.kept {
		ts := oldBase + r.timeDelta
		if !b.LogAppendTime() {
			top = max(top, ts)
		}
		c.body = appendRecord(c.body, r, ts-base)
	}
	if attributes&(attrAppendTime|attrHorizon) == 0 {
		top = max(top, base)
	}
	if len(c.kept) == 0 { // its offsets are all that is left
		attributes &^= attrCodec
		base, top = max(b.MaxTimestamp(), -1), max(b.MaxTimestamp(), -1)
	}
	c.out = append(c.out[:0], b[:BatchHeaderLen]...)
	var err error
	if c.out, err = appendCompressed(c.out, int(attributes&attrCodec), c.body, b[BatchHeaderLen:]); err != nil {
		return nil, err
	}
	out := Batch(c.out)
	be := binary.BigEndian
	be.PutUint32(out[posLength:], uint32(len(out)-batchPrefix))
	be.PutUint16(out[posAttributes:], attributes)
	be.PutUint64(out[posBaseTime:], uint64(base))
	be.PutUint64(out[posMaxTime:], uint64(top))
	be.PutUint32(out[posNumRecords:], uint32(len(c.kept)))
	be.PutUint32(out[posCRC:], crc32.Checksum(out[posAttributes:], castagnoli))
	return out, nil
}

// appendRecord encodes a record, as far as its timestamp goes anew.
func appendRecord(p []byte, r record, timeDelta int64) []byte {
	var head [1 + 2*binary.MaxVarintLen64]byte
	head[0] = r.attributes
	n := 1 + binary.PutVarint(head[1:], timeDelta)
	n += binary.PutVarint(head[n:], r.offsetDelta)
	p = binary.AppendVarint(p, int64(n+len(r.tail)))
	p = append(p, head[:n]...)
	return append(p, r.tail...)
}
