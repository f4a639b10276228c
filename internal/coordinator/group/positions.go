package group

// Position is a committed offset.
type Position struct {
	Group, Topic string
	Partition    int32
	Offset       int64
	CommittedAt  int64 // in ms since 1970
	Subscribed   bool  // a member of the group reads the topic
	// Share marks a partition of a share group. Its leader has the offset, so Offset and CommittedAt are 0.
	Share bool
	// Replaceable says that a mirror has stored it, or that it is from before its topic's last seal.
	Replaceable bool
}

// Positions returns the committed offsets of all groups, in no order. It never returns nil.
func (m *Machine) Positions() []Position {
	all := []Position{}
	for _, g := range m.groups {
		all = append(all, g.membership.positions()...)
		all = g.appendCommitted(all)
	}
	return all
}

// appendCommitted appends a Position for each committed offset. A negative offset is none.
func (g *group) appendCommitted(all []Position) []Position {
	for topic, partitions := range g.offsets {
		subscribed := g.membership.memberCount() > 0 && g.membership.subscribes(topic)
		for partition, o := range partitions {
			if !o.known || o.offset < 0 {
				continue
			}
			all = append(all, Position{
				Group:       g.name,
				Topic:       topic,
				Partition:   partition,
				Offset:      o.offset,
				CommittedAt: o.at,
				Subscribed:  subscribed,
				Replaceable: !g.m.ownOffset(topic, o),
			})
		}
	}
	return all
}
