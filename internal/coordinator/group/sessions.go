package group

import "time"

// sessionGrace is the least time that a member gets to find a new coordinator.
const sessionGrace = time.Second

// Sessions are those of a group's members, for the machine that comes after this
// one: without them a member that has died would have its whole session again.
type Sessions struct {
	Group      string
	Generation int32 // 0: not known
	Members    []Session
}

// Session is how long a member may still be silent.
type Session struct {
	Member string
	Left   time.Duration
}

// sessionTimer fires when a member has been silent for its session timeout.
type sessionTimer struct {
	timer
	restored bool // the member was loaded from the log, and has sent nothing since
}

// memberSession is a member's session, with the timer that ends it.
type memberSession struct {
	Session
	timer *sessionTimer
}

// renew restarts the session.
func (t *sessionTimer) renew(m *Machine, timeout time.Duration) {
	t.restored = false
	m.timers.set(&t.timer, m.now.Add(timeout))
}

// of describes the timer as the session of a member.
func (t *sessionTimer) of(member string, now time.Time) memberSession {
	return memberSession{Member: member, Left: max(t.at.Sub(now), 0), timer: t}
}

// Sessions returns those of all groups with members. Call it before Resign.
func (m *Machine) Sessions(now time.Time) []Sessions {
	var all []Sessions
	for _, g := range m.sorted() {
		var members []Session
		for _, s := range g.membership.sessions(now) {
			members = append(members, s.Session)
		}
		if len(members) > 0 {
			all = append(all, Sessions{Group: g.name, Generation: g.generation, Members: members})
		}
	}
	return all
}

// Inherit imports the sessions of the previous machine, at any time after Loaded. It ignores the
// sessions of an older generation than the group has, because they come from a still earlier machine.
func (m *Machine) Inherit(now time.Time, all []Sessions) Effects {
	if m.resigned {
		return Effects{}
	}
	m.begin(now)
	for _, s := range all {
		g := m.groups[s.Group]
		if g != nil && (s.Generation == 0 || s.Generation >= g.generation) {
			g.importSessions(s.Members)
		}
	}
	return m.end()
}

// importSessions shortens the sessions of the members that have sent nothing since they were loaded. Each ends
// when it would have, but not within sessionGrace. A member that the previous machine no longer had expires at once.
func (g *group) importSessions(previous []Session) {
	left := make(map[string]time.Duration, len(previous))
	for _, s := range previous {
		left[s.Member] = max(s.Left, sessionGrace)
	}
	for _, s := range g.membership.sessions(g.m.now) {
		end := g.m.now.Add(left[s.Member])
		if s.timer.restored && end.Before(s.timer.at) {
			g.m.timers.set(&s.timer.timer, end)
		}
	}
}
