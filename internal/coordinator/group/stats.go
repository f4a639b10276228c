package group

// Stats are what a machine counts. The first four are as it stands; the others
// only grow.
type Stats struct {
	Groups         [len(stateNames)]int // by state
	Members        int
	ConsumerGroups int // the KIP-848 groups among Groups
	ShareGroups    int // the share groups among Groups

	Rebalances           uint64 // that have begun
	ExpiredMembers       uint64 // whose session was over
	Commits              uint64 // offsets that were stored
	ExpiredOffsets       uint64
	LateMembers          uint64 // of KIP-848 groups, removed at their rebalance timeout
	Upgrades, Downgrades uint64 // conversions to and from KIP-848 groups
}

// EachState tells how many groups are in each state, by Kafka's names.
func (s *Stats) EachState(tell func(state string, groups int)) {
	for i, n := range s.Groups {
		tell(stateNames[i], n)
	}
}

// Stats are the machine's counts; of one that has resigned they are zero.
func (m *Machine) Stats() Stats {
	stats := m.stats
	stats.ConsumerGroups = m.groupsByType[consumerType]
	stats.ShareGroups = m.groupsByType[shareType]
	return stats
}
