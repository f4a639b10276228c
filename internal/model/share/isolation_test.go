package share

import (
	"testing"
	"time"
)

func TestBusyMembers(t *testing.T) {
	s, now := Settings{LockDuration: time.Second, DeliveryLimit: 5}, time.Time{}
	f := func(delivery int16, want bool, events ...func(*Locks)) {
		t.Helper()
		l := &Locks{held: []lock{{end: 1, deliveries: delivery, member: "m", at: now}}}
		for _, event := range events {
			event(l)
		}
		if l.Busy(s, "m") != want || l.Busy(s, "other") {
			t.Errorf("want busy %v with %+v", want, l)
		}
	}
	ack := func(kind int8) func(*Locks) {
		return func(l *Locks) { _, _ = l.Acknowledge(new(Group), s, "m", []Ack{{0, 0, []int8{kind}}}, now) }
	}
	expire := func(after time.Duration) func(*Locks) { return func(l *Locks) { l.Expire(s, now.Add(after)) } }
	another := func(l *Locks) { l.add(lock{first: 1, end: 2, deliveries: 1, member: "m", at: now}) }
	ackBoth := func(l *Locks) { _, _ = l.Acknowledge(new(Group), s, "m", []Ack{{0, 1, []int8{Accept}}}, now) }
	ackFinished := func(l *Locks) { _, _ = l.Acknowledge(&Group{Start: 1}, s, "m", []Ack{{0, 0, []int8{Accept}}}, now) }
	f(1, true)
	f(1, false, ack(Accept))
	f(2, false, ack(Renew))
	f(3, true, ack(Renew))
	f(1, true, expire(0), expire(3*time.Second))
	f(1, false, expire(0), expire(4*time.Second))
	f(1, false, expire(0), ack(Accept))
	f(1, true, another, expire(0), ack(Accept))
	f(1, false, another, expire(0), ackBoth)
	f(1, false, expire(0), ackFinished)
	f(1, true, another, expire(0), ackFinished)
	f(1, false, expire(0), another, ackBoth, expire(0))
	f(1, false, expire(0), func(l *Locks) { l.Release(s, "m") })
}
