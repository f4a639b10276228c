package share

// Joined describes a partition at the time when a group began to wait for its first fetch there.
type Joined struct {
	Term uint64 `json:"term"`
	End  int64  `json:"end"`
	Time int64  `json:"time"` // Unix ms
}

const joinedBytes = 96

func (j *Joined) size() int64 {
	if j == nil {
		return 0
	}
	return joinedBytes
}

// Join sets Group.Joined, unless the group has that or a start already.
func (s *State) Join(group string, at Joined) {
	if g := s.Group(group); g != nil && g.Start == Unset && g.Joined == nil {
		next := new(*g)
		next.Joined = new(at)
		s.put(next)
	}
}
