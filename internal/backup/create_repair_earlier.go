package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

// repairEarlier writes the corrupt files of other backups again, as far as the cluster or other parts have their
// content. A file's name has its checksum, so only the same bytes can replace it.
func (c *creator) repairEarlier(ctx context.Context, m *Manifest, known []Listed) error {
	affected := c.findings.affectedPartitions()
	if len(affected) == 0 {
		return nil
	}
	backups := []*Manifest{m}
	for _, l := range known {
		if earlier, err := readManifest(ctx, c.place, l); err == nil && l.Complete { // backup list names the others
			backups = append(backups, &earlier)
		}
	}
	return eachPartition(m, func(t Topic, index int32) error {
		if !affected[partKey(t.ID, index)] {
			return nil
		}
		parts, err := c.repairParts(ctx, backups, t.ID, index)
		if _, missing := m.missing(t.Name, index); missing || err != nil {
			return err
		}
		return c.repairObjects(ctx, t, index, parts)
	})
}

// repairParts returns the parts that backups have of a partition, without those that stay corrupt.
func (c *creator) repairParts(ctx context.Context, backups []*Manifest, topicID string, index int32) (parts []*Part, _ error) {
	var corrupt []*Manifest
	for _, m := range backups {
		t, has := m.topic(topicID)
		if !has || int(index) >= len(t.Partitions) {
			continue
		}
		part, err := readSummed(ctx, c.place, m.ID, t, index)
		switch {
		case c.findings.update(ctx, partFileName(m.ID, t.ID, index, t.Partitions[index].Part), err) == nil:
			parts = append(parts, part)
		case unlessDamage(err) == nil:
			corrupt = append(corrupt, m)
		default:
			return nil, err
		}
	}
	for _, m := range corrupt {
		t, _ := m.topic(topicID)
		part, encoded := rebuildPart(t, index, parts)
		if part == nil {
			continue
		}
		name := partFileName(m.ID, t.ID, index, t.Partitions[index].Part)
		if err := c.findings.update(ctx, name, c.place.Put(ctx, name, encoded)); err != nil {
			return nil, err
		}
		c.opts.Note(fmt.Sprintf("the list of objects of %s/%d was corrupt in backup %s, and was written again", t.Name, index, m.ID))
		parts = append(parts, part)
	}
	return parts, nil
}

// rebuildPart tries the objects of each other part, and those of all together. It returns nil unless the result
// has the checksum that the manifest names.
func rebuildPart(t Topic, index int32, others []*Part) (*Part, []byte) {
	want := t.Partitions[index]
	candidates := [][]Object{nil, {}, distinctObjects(others)}
	for _, other := range others {
		candidates = append(candidates, other.Objects)
	}
	for _, objects := range candidates {
		part := &Part{Format: Format, Topic: t.Name, TopicID: t.ID, Partition: index, Start: want.Start, End: want.End, Compacted: t.Compacted()}
		part.Objects = slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return o.Next <= want.Start || o.Next > want.End })
		if encoded, err := encode(part); err == nil && sum(encoded) == want.Part {
			return part, encoded
		}
	}
	return nil, nil
}

// distinctObjects returns those of some parts, by offset.
func distinctObjects(parts []*Part) []Object {
	bySum := make(map[string]Object)
	for _, part := range parts {
		for _, o := range part.Objects {
			bySum[o.SHA256] = o
		}
	}
	return slices.SortedFunc(maps.Values(bySum), func(a, b Object) int { return cmp.Compare(a.First, b.First) })
}

func (c *creator) repairObjects(ctx context.Context, t Topic, index int32, parts []*Part) error {
	now := t.Partitions[index]
	w := partWriter{creator: c, topic: t, part: Part{Partition: index}}
	for _, o := range distinctObjects(parts) {
		inCluster := o.Next > now.Start && o.Next <= now.End
		if !inCluster || !c.findings.corrupt(objectName(t.ID, index, o)) {
			continue
		}
		data, err := w.readRange(ctx, max(o.First, now.Start), o)
		if err == nil && sum(data) == o.SHA256 {
			err = w.replace(ctx, o, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
