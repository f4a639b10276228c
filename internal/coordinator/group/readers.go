package group

// Reader is a group with the topics that it reads: those with an offset, a subscription or an assignment.
type Reader struct {
	Group string
	// Share marks a share group. The partitions' leaders have its offsets, so its topics have no Partitions.
	Share bool
	// Settled says that the members' assignments are final and known, so a partition without a member has no reader.
	Settled bool
	Topics  map[string]*ReadTopic // some may not exist
}

// ReadTopic is a topic of a Reader.
type ReadTopic struct {
	Subscribed bool                    // by a member
	Partitions map[int32]ReadPartition // those with an offset or a member
}

// ReadPartition is a partition of a ReadTopic.
type ReadPartition struct {
	Member      string // its id
	Committed   bool
	Offset      int64
	CommittedAt int64 // in ms since 1970
}

// Readers returns the groups that read a topic, in no order.
func (m *Machine) Readers() (all []Reader) {
	for name, g := range m.groups {
		r := Reader{Group: name, Share: g.share != nil, Topics: make(map[string]*ReadTopic)}
		switch {
		case g.share != nil:
			r.addShares(g.share)
		case g.consumers != nil:
			r.addConsumers(g, m)
		default:
			r.addClassicMembers(g)
		}
		r.addOffsets(g)
		if len(r.Topics) > 0 {
			all = append(all, r)
		}
	}
	return all
}

func (r *Reader) topic(name string) *ReadTopic {
	if r.Topics[name] == nil {
		r.Topics[name] = &ReadTopic{Partitions: make(map[int32]ReadPartition)}
	}
	return r.Topics[name]
}

func (r *Reader) assign(topic string, partition int32, member string) {
	t := r.topic(topic)
	t.Subscribed = true
	t.Partitions[partition] = ReadPartition{Member: member}
}

func (r *Reader) addShares(s *shareGroup) {
	for _, p := range s.positions() {
		r.topic(p.Topic)
	}
	for name := range s.subscribed() {
		r.topic(name).Subscribed = true
	}
}

func (r *Reader) addConsumers(g *group, m *Machine) {
	r.Settled = g.state == stable
	for _, s := range g.consumers.subscriptions {
		for _, name := range s.topics() {
			r.topic(name).Subscribed = true
		}
	}
	for p, owner := range g.consumers.owners {
		if topic := m.topics.byID[p.topic]; topic != nil {
			r.assign(topic.Name, p.index, owner.member.id)
		}
	}
}

func (r *Reader) addClassicMembers(g *group) {
	if g.kind != consumerProtocol || len(g.order) == 0 {
		return
	}
	r.Settled = g.state == stable
	for name := range g.topics {
		r.topic(name).Subscribed = true
	}
	for name := range g.offsets {
		if g.subscribed(name) { // also if the subscriptions cannot be read
			r.topic(name).Subscribed = true
		}
	}
	for _, x := range g.order {
		places, _, readable := readAssignment(x.assignment)
		r.Settled = r.Settled && readable
		for _, p := range places {
			r.assign(p.topic, p.partition, x.id)
		}
	}
}

// addOffsets must follow the members. A negative offset is none.
func (r *Reader) addOffsets(g *group) {
	for name, partitions := range g.offsets {
		for index, o := range partitions {
			if o.known && o.offset >= 0 {
				read := r.topic(name).Partitions
				read[index] = ReadPartition{Member: read[index].Member, Committed: true, Offset: o.offset, CommittedAt: o.at}
			}
		}
	}
}
