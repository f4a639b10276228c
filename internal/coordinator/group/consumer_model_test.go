package group

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestConsumerModel runs clients of both protocols in one group. They come, go, crash and change
// their protocol, while responses are lost, writes are refused or cut short, topics change, and
// coordinators fail over to a log that is being compacted. No partition may ever be used by two
// clients, and the group must converge when the faults end.
func TestConsumerModel(t *testing.T) {
	var total Stats
	const cases = 150
	first, n := testseed.Range(t, cases)
	for seed := first; seed < first+uint64(n); seed++ {
		s := newSim(t, seed)
		s.run()
		total.Upgrades, total.Downgrades = total.Upgrades+s.upgrades+s.last.Upgrades, total.Downgrades+s.downgrades+s.last.Downgrades
		if seed%10 == 0 {
			again := newSim(t, seed)
			if again.run(); !slices.Equal(s.seen.Sum(nil), again.seen.Sum(nil)) {
				t.Fatalf("seed %d: the same events have other effects", seed)
			}
		}
	}
	if n >= cases && min(total.Upgrades, total.Downgrades) < uint64(n) {
		t.Errorf("only %d upgrades and %d downgrades", total.Upgrades, total.Downgrades)
	}
}

// sim is a machine with its log and clients.
type sim struct {
	t    *testing.T
	seed uint64
	r    *rand.Rand
	now  time.Time
	cfg  Config
	m    *Machine
	calm bool // no faults

	list    []Topic
	topics  *Topics
	serial  int
	clients []*simClient
	owed    map[*simRequest]bool

	flying []*Write
	log    []Record
	seen   hash.Hash

	last                 Stats // of the machine, before it resigned
	upgrades, downgrades uint64
}

func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{t: t, seed: seed, r: rand.New(rand.NewPCG(seed, 848)), now: epoch, owed: map[*simRequest]bool{}, seen: sha256.New()}
	s.cfg = Config{
		InitialRebalanceDelay: []time.Duration{-1, time.Second}[s.r.IntN(2)], OffsetsRetention: time.Hour,
		NewMemberID: func(prefix string) string { return s.unique(prefix) },
	}
	for range 4 {
		s.changeTopics()
	}
	for i := range 2 + s.r.IntN(4) {
		c := &simClient{sim: s, name: fmt.Sprint("c", i)}
		if i%3 == 1 {
			c.instance = new("i" + c.name)
		}
		s.clients = append(s.clients, c)
	}
	s.load()
	return s
}

func (s *sim) fatalf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("RAFTSMAN_SEED=%d: %s", s.seed, fmt.Sprintf(format, args...))
}

func (s *sim) unique(prefix string) string {
	s.serial++
	return fmt.Sprint(prefix, "-", s.serial)
}

func (s *sim) fault(oneIn int) bool { return !s.calm && s.r.IntN(oneIn) == 0 }

func (s *sim) run() {
	for range 3 {
		s.calm = false
		for range 300 {
			s.step()
		}
		s.calm = true
		s.converge()
	}
	for _, c := range s.clients {
		c.stop(false)
	}
	for range 20 {
		s.pass(10 * time.Minute)
		s.drain()
	}
	if left := compacted(s.log, len(s.log), true); len(left) > 0 || len(s.m.groups) > 0 || len(s.m.timers.heap) != 1 || len(s.owed) > 0 {
		s.fatalf("hours later there are %d groups, %d timers, %d requests and the records %q", len(s.m.groups), len(s.m.timers.heap), len(s.owed), left)
	}
}

func (s *sim) step() {
	c := s.clients[s.r.IntN(len(s.clients))]
	switch p := s.r.IntN(200); {
	case p < 100:
		c.act()
	case p < 150:
		s.store()
	case p < 170:
		s.pass(time.Duration(s.r.IntN(2000)) * time.Millisecond)
	case p < 178:
		c.commit()
	case p < 190 && !c.running:
		c.start()
	case p < 186:
		c.stop(s.r.IntN(4) > 0)
	case p < 192:
		c.subscribe()
	case p < 195:
		s.changeTopics()
		s.effects(s.m.SetTopics(s.now, s.topics))
	case p < 196:
		s.pass(time.Duration(s.r.IntN(50)) * time.Second)
	case p < 197:
		s.effects(s.m.Handle(s.now, nil, Client{}, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}))
	default:
		s.failOver()
	}
}

// changeTopics creates, grows or deletes a topic.
func (s *sim) changeTopics() {
	name := fmt.Sprint("t", s.r.IntN(3))
	s.list = slices.Clone(s.list)
	switch i := slices.IndexFunc(s.list, func(t Topic) bool { return t.Name == name }); {
	case i < 0:
		s.serial++
		s.list = append(s.list, Topic{name, [16]byte{byte(s.r.Int()), byte(s.serial), byte(s.serial >> 8)}, 1 + s.r.Int32N(4)})
	case s.r.IntN(3) > 0:
		s.list[i].Partitions++
	default:
		for _, c := range s.clients {
			c.forget(s.list[i].ID)
		}
		s.list = slices.Delete(s.list, i, i+1)
	}
	s.topics = NewTopics(s.list)
}

func (s *sim) pass(d time.Duration) {
	s.now = s.now.Add(d)
	s.timedEffects(func() Effects { return s.m.Tick(s.now) }, true)
}

func (s *sim) store() {
	if len(s.flying) == 0 {
		return
	}
	w := s.flying[0]
	s.flying = s.flying[1:]
	var err error
	if s.fault(20) {
		err = kerr.NotEnoughReplicas
	} else {
		s.log = append(s.log, w.Records...)
	}
	s.timedEffects(func() Effects { return s.m.Stored(s.now, w, err) }, false)
}

func (s *sim) drain() {
	for len(s.flying) > 0 {
		s.store()
	}
}

// timedEffects runs an event in which members may time out. Their clients are zombies.
func (s *sim) timedEffects(event func() Effects, tick bool) {
	before := s.m.stats
	fx := event()
	if after := s.m.stats; tick || after.ExpiredMembers+after.LateMembers > before.ExpiredMembers+before.LateMembers {
		for _, c := range s.clients {
			c.zombie = c.zombie || !s.isMember(c.id)
		}
	}
	s.effects(fx)
}

func (s *sim) isMember(id string) bool {
	g := s.m.membershipOf("g")
	return g != nil && slices.ContainsFunc(g.sessions(s.now), func(x memberSession) bool { return x.Member == id })
}

func (s *sim) effects(fx Effects) {
	for _, w := range fx.Writes {
		for _, r := range w.Records {
			s.seen.Write(slices.Concat(r.Key, r.Value))
		}
	}
	s.flying = append(s.flying, fx.Writes...)
	for _, r := range fx.Replies {
		s.seen.Write(r.Resp.AppendTo(nil))
		if req, ok := r.Ref.(*simRequest); ok {
			if !s.owed[req] {
				s.fatalf("%T was answered twice", req.req)
			}
			delete(s.owed, req)
			req.client.receive(req, r.Resp)
		}
	}
	s.check()
}

// failOver loses the machine. The log has some of the writes that were on their way.
func (s *sim) failOver() {
	for _, w := range s.flying[:s.r.IntN(len(s.flying)+1)] {
		s.log = append(s.log, w.Records...)
	}
	s.flying = nil
	sessions := s.m.Sessions(s.now)
	s.effects(s.m.Resign(s.now))
	if len(s.owed) > 0 {
		s.fatalf("%d requests outlive the machine", len(s.owed))
	}
	s.load()
	if s.r.IntN(2) == 0 {
		s.effects(s.m.Inherit(s.now, sessions))
	}
}

// compacted keeps the last record of each key among the first n, and tombstones unless told otherwise.
func compacted(log []Record, n int, dropTombstones bool) (left []Record) {
	last := make(map[string]int)
	for i, r := range log[:n] {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if i >= n || last[string(r.Key)] == i && (r.Value != nil || !dropTombstones) {
			left = append(left, r)
		}
	}
	return left
}

// reader returns a machine that has read the log, whose rest was compacted while it read.
func (s *sim) reader() *Machine {
	m := New(s.cfg)
	m.SetTopics(s.now, s.topics)
	read := s.r.IntN(len(s.log) + 1)
	for _, r := range slices.Concat(s.log[:read], compacted(s.log[read:], s.r.IntN(len(s.log)-read+1), false)) {
		if err := m.Load(r, s.now); err != nil {
			s.fatalf("load: %v", err)
		}
	}
	return m
}

func (s *sim) load() {
	s.log = compacted(s.log, s.r.IntN(len(s.log)+1), true)
	s.m = s.reader()
	if s.r.IntN(2) == 0 {
		s.m.maxWrite = 1 + s.r.IntN(300)
	}
	s.effects(s.m.Loaded(s.now))
}

// check is what must hold after every event.
func (s *sim) check() {
	if err := checkMemory(s.m); err != nil {
		s.fatalf("%v", err)
	}
	users := make(map[partitionID]*simClient)
	for _, c := range s.clients {
		for _, p := range c.owned {
			if c.zombie || s.topics.byID[p.topic] == nil {
				continue
			}
			if other := users[p]; other != nil {
				s.fatalf("%s and %s both use partition %d of %s", other.id, c.id, p.index, s.topics.byID[p.topic].Name)
			}
			users[p] = c
		}
	}
	if s.m.resigned {
		s.upgrades, s.downgrades = s.upgrades+s.last.Upgrades, s.downgrades+s.last.Downgrades
		return
	}
	s.last = s.m.stats
	var want Stats
	for _, g := range s.m.groups {
		if err := consistent(s.m, g); err != nil {
			s.fatalf("group in state %v: %v", g.state, err)
		}
		want.Groups[g.state]++
		want.Members += g.membership.memberCount()
		if g.membership.groupType() == consumerType {
			want.ConsumerGroups++
		}
	}
	if have := s.m.Stats(); have.Groups != want.Groups || have.Members != want.Members || have.ConsumerGroups != want.ConsumerGroups {
		s.fatalf("counted %+v, there are %+v", have, want)
	}
}

// consistentConsumers checks a KIP-848 group against itself.
func consistentConsumers(g *consumerGroup) error {
	held, classics, static := 0, 0, 0
	users := make(map[*subscription]int)
	for id, x := range g.members {
		for _, p := range slices.Concat(x.assigned, x.revoking) {
			if held++; g.owners[p].member != x {
				return fmt.Errorf("%s holds a partition that is not its own", id)
			}
		}
		if users[x.subscription]++; x.classic != nil {
			classics++
		}
		if x.instance != "" && g.static[x.instance] == x {
			static++
		}
		if x.session.pos == 0 && !x.sessionExpired || x.classic == nil && len(x.revoking) > 0 && x.deadline.pos == 0 && !x.deadlineMissed {
			return fmt.Errorf("nothing bounds the time of %s", id)
		}
	}
	for _, s := range g.subscriptions {
		if users[s] != s.members || s.pattern != g.patterns[s.regex()] {
			return fmt.Errorf("subscription %q has %d members", s.key, users[s])
		}
	}
	switch {
	case held != len(g.owners), classics != g.classics, static != len(g.static), len(users) != len(g.subscriptions):
		return fmt.Errorf("it has %d partitions, %d classic and %d static members, %d subscriptions", held, classics, static, len(users))
	case len(g.deferred) > 0:
		return fmt.Errorf("it has requests without a response")
	case g.state != dead && g.state != g.stateOfMembers():
		return fmt.Errorf("its members say %v", g.stateOfMembers())
	case !g.out.busy() && g.state != dead && (g.review != never || g.overdue || len(g.out.held)+len(g.out.queued) > 0):
		return fmt.Errorf("it is idle with work left")
	}
	return nil
}

// converge lets the clients run without faults, for several sessions, and checks the result.
func (s *sim) converge() {
	for range 50 {
		for _, c := range s.clients {
			c.act()
			s.drain()
		}
		s.pass(3 * time.Second)
		s.drain()
	}
	wanted, modern, running := make(map[partitionID]bool), false, 0
	for _, c := range s.clients {
		for _, t := range s.list {
			for i := range t.Partitions {
				if c.running && c.wants(t.Name) {
					wanted[partitionID{t.ID, i}] = true
				}
			}
		}
		if c.running {
			modern, running = modern || c.protocol == speaksKIP848, running+1
		}
	}
	for _, c := range s.clients {
		for _, p := range c.owned {
			if t := s.topics.byID[p.topic]; t == nil || !c.wants(t.Name) || c.zombie {
				s.fatalf("%s keeps a partition of %v in a %s group", c.id, t, s.m.groups["g"].membership.groupType().name)
			}
			delete(wanted, p)
		}
	}
	g := s.m.groups["g"]
	switch {
	case len(wanted) > 0:
		s.fatalf("nobody uses %v in a group that is %v", slices.Collect(maps.Keys(wanted)), g.state)
	case s.m.stats.Members != running:
		s.fatalf("%d members for %d clients", s.m.stats.Members, running)
	case running > 0 && (g.state != stable || (g.membership.groupType() == consumerType) != modern):
		s.fatalf("the group is %v and %s", g.state, g.membership.groupType().name)
	case modern:
		s.checkLog()
	}
}

// checkLog checks that another machine would go on with the same group, and write nothing.
func (s *sim) checkLog() {
	other := s.reader()
	writes := other.Loaded(s.now).Writes
	describe := func(m *Machine) kmsg.Response {
		return m.Handle(s.now, nil, Client{}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).Replies[0].Resp
	}
	if a, b := describe(s.m), describe(other); len(writes) > 0 || !reflect.DeepEqual(a, b) {
		s.fatalf("the group is\n%+v\nand from the log, with %d writes,\n%+v", a, len(writes), b)
	}
}
