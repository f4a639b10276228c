package share

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// cell is the model of one offset.
type cell struct {
	status     Status
	deliveries int16
	member     string // who holds it
	deadline   time.Time
	committing bool
}

// model runs Locks and State beside a cell for each offset. Batch i has the offsets from 5i on. Every
// seventh is missing, and every fourth is not deliverable.
type model struct {
	*testing.T
	rnd      *rand.Rand
	settings Settings
	state    State
	locks    Locks
	cells    [300]cell
	due      [300]time.Time // the end of each offset's back-off
	logStart int64
	lost     Losses
	now      time.Time
	commits  []func(stored bool)
}

func deliverable(offset int64) bool { return offset/5%7 != 6 && offset/5%4 != 2 }

func (m *model) group() *Group { return m.state.Group("g") }

// inWindow counts the offsets below end that take up room in the window.
func (m *model) inWindow(end int64, passesOver bool) (n int64) {
	for _, c := range m.cells[min(m.group().Start, end):end] {
		if m.settings.Backoff == 0 && !passesOver || c.deliveries == 0 || c.status.Archiving() {
			n++
		}
	}
	return n
}

// redeliversBatchOf reports whether an acquisition repeats an earlier record of an offset's batch. It then takes the
// batch to its end, even outside the window.
func redeliversBatchOf(a Acquisition, offset int64) bool {
	return slices.ContainsFunc(a.Acquired, func(r Range) bool { return r.Deliveries > 1 && r.First < offset && r.End > offset/5*5 })
}

func (m *model) fetch(r Request, scarce bool) Acquisition {
	passesOver := !r.Isolated && (r.Overdue || m.locks.Overdue(r.Member)) && m.locks.LastIsNext(m.group(), m.settings)
	a := m.locks.Acquire(m.group(), m.settings, r, m.group().Start, scarce, m.now)
	from, more := a.Next()
	for first := from / 5 * 5; more && first < int64(len(m.cells)); first += 5 {
		if first/5%7 != 6 {
			before, taken := a.Records, false
			if taken, more = a.Offer(first, first+5, deliverable(first)); taken != (a.Records > before) {
				m.Fatalf("the batch at %d is taken: %v, with %v", first, taken, a.Acquired)
			}
		}
	}
	slack := map[bool]int64{false: 4}[r.RecordLimit]
	for _, got := range a.Acquired {
		for o := got.First; o < got.End; o++ {
			c := &m.cells[o]
			needsRoom := got.Deliveries == 1 && (r.RecordLimit || !redeliversBatchOf(a, o))
			if *c != (cell{deliveries: got.Deliveries - 1}) || !deliverable(o) || o < m.logStart || a.Records > r.MaxRecords+slack ||
				needsRoom && m.inWindow(o, passesOver) >= m.settings.Window+slack || m.now.Before(m.due[o]) ||
				got.Deliveries == m.settings.DeliveryLimit && (a.Records > 1 || r.Accompanied || !r.Isolated) {
				m.Fatalf("%+v acquired %v, and offset %d is %+v", r, a.Acquired, o, *c)
			}
			c.member, c.deadline = r.Member, m.now.Add(m.settings.LockDuration)
		}
	}
	m.settle(a.Skipped, func(o int64, _ cell) (int8, bool) {
		return Gap, !deliverable(o) && a.Skipped.after(o).head(o).Status == Done
	})
	return a
}

// settle queues a commit of changes, which must do what verdict says about each offset.
func (m *model) settle(changes Ranges, verdict func(int64, cell) (kind int8, ok bool)) {
	next, dropped := map[int]cell{}, map[int]bool{}
	for o, c := range m.cells {
		kind, ok := verdict(int64(o), c)
		after := cell{status: Done, deliveries: c.deliveries + 1}
		switch {
		case !ok:
			continue
		case kind == Renew:
			m.cells[o].deadline = m.now.Add(m.settings.LockDuration)
			continue
		case kind == Release && after.deliveries < m.settings.DeliveryLimit:
			after.status = Available
		case kind >= Release && m.settings.DeadLetterTopic != "":
			after.status = map[int8]Status{Release: Exhausted, Reject: Rejected}[kind]
		case kind >= Release:
			dropped[o] = true
		}
		m.cells[o], next[o] = cell{deliveries: c.deliveries, committing: true}, after
	}
	m.commits = append(m.commits, func(stored bool) {
		for o, after := range next {
			if stored && dropped[o] && int64(o) >= m.logStart {
				m.lost.Dropped.Records++
			}
			if m.cells[o].committing = false; stored {
				m.cells[o], m.due[o] = after, m.now.Add(min(m.settings.Backoff<<(after.deliveries-1), m.settings.MaxBackoff))
			}
		}
		if stored {
			m.apply(changes)
		}
		m.locks.Unlock(changes)
		m.locks.Delay(m.settings, changes, m.now)
	})
}

// apply passes a change, and then the state, through their encodings.
func (m *model) apply(changes Ranges) {
	c, _, err := DecodeChange(Change{Op: Update, Group: "g", Start: Unset, Ranges: changes, Drop: m.settings.DeadLetterTopic == ""}.Append(nil))
	err = errors.Join(err, m.state.Apply(c, m.logStart, 0))
	text, _ := json.Marshal(m.state)
	if m.state = (State{}); errors.Join(err, json.Unmarshal(text, &m.state)) != nil {
		m.Fatalf("%v in %s: %v", changes, text, err)
	}
}

func (m *model) acknowledge(member string, a Ack) {
	held := true
	for o := max(a.First, m.group().Start); o <= a.Last; o++ {
		held = held && m.cells[o].member == member
	}
	changes, err := m.locks.Acknowledge(m.group(), m.settings, member, []Ack{a}, m.now)
	if held != (err == nil) {
		m.Fatalf("%+v: %v, and the member holds it: %v", a, err, held)
	}
	m.settle(changes, func(o int64, c cell) (int8, bool) {
		return a.Types[int(max(o-a.First, 0))%len(a.Types)], held && o >= a.First && o <= a.Last && c.member == member
	})
}

func (m *model) expire(after time.Duration) {
	m.now = m.now.Add(after)
	m.locks.EndWaits(m.group(), m.settings, m.now)
	m.settle(m.locks.Expire(m.settings, m.now), func(_ int64, c cell) (int8, bool) { return Release, c.member != "" && !c.deadline.After(m.now) })
}

func (m *model) archive() {
	for _, r := range m.group().Archiving() {
		for o := r.First; o < r.End; o++ {
			m.cells[o].status = Done
		}
		m.apply(Ranges{{r.First, r.End, 0, Done}})
	}
}

func (m *model) step() {
	member, r := fmt.Sprint(m.rnd.IntN(2)), m.rnd
	switch n := r.IntN(40); {
	case n < 7:
		m.fetch(Request{member, 1 + r.Int64N(15), r.Int64N(9), r.IntN(2) == 0, r.IntN(4) == 0, r.IntN(4) == 0, n == 0}, r.IntN(9) == 0)
	case n < 15:
		first := min(max(m.group().Start-4+r.Int64N(20), 0), int64(len(m.cells)-4))
		a := Ack{First: first, Last: first + r.Int64N(4)}
		for range 1 + (a.Last-first)*r.Int64N(2) {
			a.Types = append(a.Types, int8(r.IntN(5)))
		}
		m.acknowledge(member, a)
	case n == 15:
		m.settle(m.locks.Release(m.settings, member), func(_ int64, c cell) (int8, bool) { return Release, c.member == member })
	case n < 18:
		m.expire(time.Second)
	case n == 18:
		for range r.Int64N(4) {
			if m.cells[m.logStart].status == Available {
				m.lost.Removed.Records++
			}
			m.logStart++
		}
		m.state.Remove(m.logStart, 0)
	case n == 19:
		m.archive()
	case len(m.commits) > 0:
		i := r.IntN(len(m.commits))
		m.commits[i](r.IntN(10) > 0)
		m.commits = slices.Delete(m.commits, i, i+1)
	}
}

func (m *model) compare() {
	want, lag := Group{Name: "g", Start: m.logStart, Lost: m.lost}, int64(0)
	var ranges Ranges
	for i, c := range m.cells {
		o := int64(i)
		if c.status == Done && o == want.Start {
			want.Start++
		} else if c.status.Archiving() || o >= want.Start && c.deliveries > 0 {
			ranges = ranges.add(Range{o, o + 1, c.deliveries, c.status})
		}
		if c.status != Done && o >= want.Start {
			lag++
		}
	}
	if g := m.group(); g.Start != want.Start || g.Lost != want.Lost || !slices.Equal(g.Ranges.Unpack(), ranges) || g.Lag(int64(len(m.cells))) != lag {
		m.Fatalf("the state is %+v, want %+v with lag %d", g, want, lag)
	}
}

func TestDeliveryModel(t *testing.T) {
	for seed := range testseed.Each(t, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{T: t, rnd: rand.New(rand.NewPCG(seed, 0)), state: State{Groups: []*Group{{Name: "g"}}}}
			m.settings = Settings{LockDuration: 2 * time.Second, DeliveryLimit: 3 + int16(seed%3), Window: 20, DeadLetterTopic: "d"[:seed%2]}
			m.settings.Backoff, m.settings.MaxBackoff = time.Duration(seed/2%2)*time.Second, 3*time.Second
			for range 1500 {
				m.step()
				m.compare()
			}
			for range 2 * len(m.cells) { // one good worker finishes, however scarce memory is
				m.expire(time.Hour)
				for _, r := range m.fetch(Request{Member: "last", MaxRecords: 10, Isolated: m.locks.LastIsNext(m.group(), m.settings)}, true).Acquired {
					m.acknowledge("last", Ack{r.First, r.End - 1, []int8{Accept}})
				}
				for ; len(m.commits) > 0; m.commits = m.commits[1:] {
					m.commits[0](true)
				}
				m.archive()
			}
			if g := m.group(); g.Start != int64(len(m.cells)) || g.Ranges.Len()+m.locks.Len() > 0 {
				t.Errorf("left over: %+v, %+v", g, m.locks)
			}
		})
	}
}

func TestCommandsAreFenced(t *testing.T) {
	var s State
	const gone = -2
	do := func(op Op, counter uint64, start int64, want error, wantStart int64, ranges ...Range) {
		t.Helper()
		err, got := s.Apply(Change{op, "a:b", Epoch{1, counter}, start, ranges, false, 0, false, Dropped{}, Redrives{}, false}, 3, 0), int64(gone)
		if g := s.Group("a:b"); g != nil {
			got = g.Start
		}
		if !errors.Is(err, want) || got != wantStart {
			t.Fatalf("start %d and %v, want %d and %v", got, err, wantStart, want)
		}
	}
	do(Update, 1, 5, ErrNoState, gone)
	do(Initialize, 1, Unset, nil, Unset)
	do(Update, 1, 0, nil, 3)
	do(Initialize, 2, 9, nil, 3)
	do(Reset, 4, 7, nil, 7)
	do(Update, 4, Unset, nil, 9, Range{7, 9, 0, Done})
	do(Reset, 4, 7, nil, 9) // a repeat
	do(Reset, 3, 4, FencedError{Epoch{1, 4}}, 9)
	do(Update, 2, 20, FencedError{Epoch{1, 4}}, 9)
	do(Advance, 5, 8, nil, 9)
	do(Update, 5, Unset, nil, 9, Range{9, 10, 1, Rejected})
	do(Delete, 6, 0, ErrArchiving, 9)
	do(Reset, 6, 0, ErrArchiving, 9)
	do(Update, 5, Unset, nil, 10, Range{9, 10, 0, Done})
	do(Delete, 6, 0, nil, gone)
	s.Expire(DeletedLife.Milliseconds())
	do(Initialize, 5, 0, FencedError{Epoch{1, 6}}, gone)
	if s.Expire(DeletedLife.Milliseconds() + 1); !s.IsZero() {
		t.Errorf("%+v is left", s)
	}
	for i := range MaxGroups {
		s.put(&Group{Name: fmt.Sprint(i)})
	}
	do(Initialize, 7, 0, ErrTooManyGroups, gone)
}

func TestMalformedAcknowledgements(t *testing.T) {
	one := []int8{Accept}
	for _, acks := range [][]Ack{{{-1, 0, one}}, {{2, 1, one}}, {{0, 1, one}, {1, 2, one}}, {{0, 0, nil}}, {{0, 2, []int8{1, 1}}}, {{0, 0, []int8{5}}}} {
		if err := ValidateAcks(acks); !errors.Is(err, ErrInvalidAck) {
			t.Errorf("%v: %v", acks, err)
		}
	}
}

func FuzzDecodeChange(f *testing.F) {
	f.Add(redriveOf(1, 3, 5).Append(nil))
	f.Add(Change{Op: Update, Group: "g", Start: 4, Ranges: Ranges{{5, 7, 2, Available}, {7, MaxOffset, 0, Done}}}.Append(nil))
	f.Add(dropOf(2, 1, 3, 5).Append(nil))
	f.Add(Change{Op: Reset, Copy: true, Epoch: Epoch{Term: 1}, Start: 9, Dropped: Dropped{Jobs: RangesOf([]int64{7}), Mixed: RangesOf([]int64{1, 2})}}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, _, err := DecodeChange(b)
		if err != nil {
			return
		}
		if again, rest, err := DecodeChange(c.Append(nil)); err != nil || len(rest) > 0 || !reflect.DeepEqual(again, c) {
			t.Fatalf("%+v became %+v: %v", c, again, err)
		}
		s := State{Groups: []*Group{{Name: c.Group}}}
		if s.Apply(c, 0, 0) == nil && s.Validate() != nil {
			t.Fatalf("%+v leaves an invalid state", c)
		}
	})
}
