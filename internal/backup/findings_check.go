package backup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// maxRereads is how many objects with a finding one check reads in vain. A finding can be outdated, for example
// if a location was listed while it was being copied.
const maxRereads = 8

// A checker compares backups with the listing of their place. A listing may be incomplete, so only a read of the
// file makes a finding. It does not notice changed bytes in an object of the right length.
type checker struct {
	*findings
	documents, data map[string]file
	work            Work
	partBytes       sync.Map // the length of each part that was read, by SHA-256
	rereads         atomic.Int32
}

// check records the parts and objects that complete backups lack, or that have the wrong length. It sets
// Manifest.Unchecked of a backup whose files cannot be read.
func (f *findings) check(ctx context.Context, backups ...*Manifest) (err error) {
	c := checker{findings: f}
	c.work.begin()
	if c.documents, err = listFiles(ctx, f.place, "backups/"); err != nil {
		return err
	}
	if c.data, err = listFiles(ctx, f.place, "data/"); err != nil {
		return err
	}
	for _, m := range backups {
		if !m.Complete() {
			continue
		}
		err := eachPartition(m, func(t Topic, index int32) error { return c.partition(ctx, m.ID, t, index) })
		if err != nil {
			m.Unchecked = err.Error()
		}
	}
	return ctx.Err()
}

func (c *checker) partition(ctx context.Context, id string, t Topic, index int32) error {
	sha256 := t.Partitions[index].Part
	name := partFileName(id, t.ID, index, sha256)
	bytes, checked := c.partBytes.Load(sha256) // an unchanged partition has the same part in each backup
	if checked && bytes == c.documents[name].bytes && !c.corrupt(name) {
		return nil
	}
	part, err := readSummed(ctx, c.place, id, t, index)
	if c.update(ctx, name, err) != nil {
		return unlessDamage(err)
	}
	for _, o := range part.Objects {
		if err := c.object(ctx, part, o); err != nil {
			return err
		}
	}
	if listed := c.documents[name].bytes; listed > 0 {
		c.partBytes.Store(sha256, listed)
	}
	return nil
}

func (c *checker) object(ctx context.Context, part *Part, o Object) error {
	name := objectName(part.TopicID, part.Partition, o)
	looksIntact := c.data[name].bytes == o.Bytes
	known := c.corrupt(name)
	newlySuspect := !looksIntact && !known
	mayHaveReturned := looksIntact && known && c.rereads.Load() < maxRereads
	if !newlySuspect && !mayHaveReturned {
		return nil
	}
	_, err := readObject(ctx, c.place, &c.work, part, o)
	if err != nil && known {
		c.rereads.Add(1)
	}
	return unlessDamage(c.update(ctx, name, err))
}

func unlessDamage(err error) error {
	if errors.As(err, new(*DamageError)) {
		return nil
	}
	return err
}
