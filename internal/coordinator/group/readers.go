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
		r := Reader{Group: name, Topics: make(map[string]*ReadTopic)}
		g.membership.addReads(&r)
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
