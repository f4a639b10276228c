package etcdmember

// State reports whether this node's member votes, has caught up since its start and knows a leader.
// voters are the names of the voting members. It contacts nobody.
func (m *Membership) State() (ready bool, voters []string) {
	m.mu.Lock()
	e := m.etcd
	m.mu.Unlock()
	if e == nil {
		return false, nil
	}
	select {
	case <-e.Server.ReadyNotify():
	default:
		return false, nil
	}
	for _, member := range e.Server.Cluster().Members() {
		if !member.IsLearner {
			voters = append(voters, member.Name)
			ready = ready || member.ID == e.Server.MemberID()
		}
	}
	return ready && e.Server.Lead() != 0, voters
}
