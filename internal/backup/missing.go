package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// Missing is a partition that had no leader when a backup began. For a partition of
// __consumer_offsets it stands for the groups that are coordinated there.
type Missing struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// From is the earlier backup whose content stands in for it; empty: there is none.
	From string `json:"from,omitempty"`
}

func (m *Manifest) missing(topic string, index int32) (Missing, bool) {
	i := slices.IndexFunc(m.Missing, func(x Missing) bool { return x.Topic == topic && x.Partition == index })
	if i < 0 {
		return Missing{}, false
	}
	return m.Missing[i], true
}

// earlier returns what the last complete backup has of a partition, unless that is corrupt. from is
// the backup that read it from the cluster.
func (c *creator) earlier(ctx context.Context, t Topic, index int32) (part *Part, from string, err error) {
	if c.last == nil {
		return nil, "", nil
	}
	was, ok := c.last.topic(t.ID)
	if !ok || int(index) >= len(was.Partitions) {
		return nil, "", nil
	}
	from = c.last.ID
	if too, is := c.last.missing(was.Name, index); is {
		from = too.From
	}
	part, err = readSummed(ctx, c.place, c.last.ID, was, index)
	if damage := (*DamageError)(nil); errors.As(err, &damage) || from == "" || err == nil && len(c.findings.inPart(part)) > 0 {
		return nil, "", nil
	}
	return part, from, err
}

// planRanges notes where each partition begins and ends, or that it is missing.
func (c *creator) planRanges(ctx context.Context, m *Manifest) error {
	ranges, err := c.src.ranges(ctx, m.Topics, c.opts.LeaderWait)
	if err != nil {
		return err
	}
	if len(ranges) == 0 && len(m.Topics) > 0 {
		return errors.New("none of the partitions to back up has a leader: see raftsman cluster health")
	}
	for _, t := range m.Topics {
		for i := range int32(len(t.Partitions)) {
			if r, led := ranges[topicPartition{t.Name, i}]; led {
				t.Partitions[i] = Partition{Start: r.start, End: r.end}
				continue
			}
			part, from, err := c.earlier(ctx, t, i)
			if err != nil {
				return err
			}
			if part != nil {
				t.Partitions[i] = Partition{Start: part.Start, End: part.End}
			}
			m.Missing = append(m.Missing, Missing{t.Name, i, from})
			m.limitOffsets(t.Name, i, t.Partitions[i].End)
		}
	}
	return nil
}

// limitOffsets keeps the groups from skipping what is written behind the end after a restore.
func (m *Manifest) limitOffsets(topic string, index int32, end int64) {
	for _, g := range m.Groups {
		for i, o := range g.Offsets {
			if o.Topic == topic && o.Partition == index {
				g.Offsets[i].Offset = min(o.Offset, end)
			}
		}
	}
}

// standInGroups adds the groups of a partition of __consumer_offsets, which has so many,
// as the last complete backup has them.
func (c *creator) standInGroups(m *Manifest, index, partitions int32) {
	missing := Missing{Topic: offsetsTopic, Partition: index}
	if c.last != nil && !c.last.NoGroups {
		missing.From = c.last.ID
		if too, is := c.last.missing(offsetsTopic, index); is {
			missing.From = too.From
		}
		other := func(o Offset) bool { // deleted, or created again
			i := slices.IndexFunc(c.last.Topics, func(t Topic) bool { return t.Name == o.Topic })
			_, same := m.topic(c.last.Topics[i].ID)
			return !same
		}
		for _, g := range c.last.Groups {
			g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), other)
			if len(g.Offsets) > 0 && group.Coordinates(g.Group, partitions) == index {
				m.Groups = append(m.Groups, g)
			}
		}
	}
	m.Missing = append(m.Missing, missing)
}

// standIn stores the part of a missing partition.
func (c *creator) standIn(ctx context.Context, id string, t Topic, index int32, from string) (got Partition, err error) {
	part, _, err := c.earlier(ctx, t, index)
	if err != nil {
		return got, err
	}
	if part == nil && from != "" {
		return got, errFilesRemoved
	}
	if part == nil {
		part = &Part{Format: Format, Topic: t.Name, TopicID: t.ID, Partition: index, Compacted: t.Compacted()}
	}
	c.opts.done.offsetsDone.Add(part.End - part.Start)
	got = part.totals()
	got.Part, err = putDocument(ctx, c.place, partName(id, t.ID, index), *part)
	return got, err
}
