package etcdmember

// State reports whether this node's member votes, keeps up with its log and knows a leader.
// eligible is false if the node's ports for a member are taken.
// voters are the names of the voting members. It contacts nobody.
func (m *Membership) State() (ready, eligible bool, voters []string) {
	eligible = !m.portsTaken.Load()
	m.mu.Lock()
	e := m.etcd
	m.mu.Unlock()
	if e == nil {
		return false, eligible, nil
	}
	select {
	case <-e.Server.ReadyNotify():
	default:
		return false, eligible, nil
	}
	for _, member := range e.Server.Cluster().Members() {
		if !member.IsLearner {
			voters = append(voters, member.Name)
			ready = ready || member.ID == e.Server.MemberID()
		}
	}
	return ready && e.Server.Lead() != 0 && !m.lags.Load(), eligible, voters
}
