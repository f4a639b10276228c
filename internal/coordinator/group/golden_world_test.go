package group_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/share"
)

var topicNames = []string{"a", "b", "c"}

// world is what surrounds a machine: its log, clock, topics, clients and the partitions' leaders.
type world struct {
	out *transcript
	r   *rand.Rand
	m   *group.Machine
	cfg group.Config

	now, monotonic time.Time
	serial         int
	stats          group.Stats // as the transcript last showed them

	// One in so many requests is malformed, and one in so many writes and commands fails.
	oddRequests, faults int
	prompt              bool // writes and commands mostly complete before the next event
	hooks               bool // the configuration has its optional functions

	groups     []string
	clients    []*client
	topics     []group.Topic
	generation int64 // of the mirror that copies topics a and b; 0 for none
	sealsOver  int64 // the revision up to which seals may be deleted

	log    []logEntry
	writes []*pendingWrite
	tasks  []*group.ShareTask
	shares map[shareKey]shareState
}

type logEntry struct {
	group.Record
	written  time.Time
	producer int64 // of an open transaction, or 0
}

// pendingWrite is a Write that is not in the log yet, because it or an earlier one has no outcome.
type pendingWrite struct {
	*group.Write
	decided bool
	err     error
}

type shareKey struct {
	group string
	topic [16]byte
	index int32
}

type shareState struct {
	found bool
	epoch share.Epoch
	start int64
}

// request is the ref of a Handle.
type request struct {
	serial int64
	sender *client // nil for an administrator
}

// play runs the events of one seed.
func play(seed int, out *transcript) {
	out.input("seed", seed)
	w := newWorld(seed, out)
	w.load()
	for range eventsPerSeed {
		w.step()
		if w.prompt && !w.oneIn(8) {
			w.drain()
		}
	}
	for range 3 { // all sessions and offsets expire
		w.drain()
		w.pass(time.Hour)
	}
	w.inspect()
	w.take(w.m.Resign(w.now))
}

func newWorld(seed int, out *transcript) *world {
	w := &world{
		out:    out,
		r:      rand.New(rand.NewPCG(uint64(seed), 0)),
		now:    time.UnixMilli(1_700_000_000_000),
		shares: make(map[shareKey]shareState),
	}
	w.oddRequests = pick(w, 4, 15, 60)
	w.faults = pick(w, 5, 20, 200)
	w.prompt = !w.oneIn(3)
	w.hooks = !w.oneIn(8)
	w.generation = pick[int64](w, 0, 1)
	w.groups = pick(w, []string{"g"}, []string{"g", "h"}, []string{"g", "h", "i"})
	w.chooseConfig()
	for _, name := range topicNames {
		w.createTopic(name)
	}
	protocols := pick(w,
		[]protocol{classic}, []protocol{consumer}, []protocol{shared},
		[]protocol{classic, consumer}, []protocol{classic, classic, consumer}, []protocol{classic, consumer, shared})
	for i := range 2 + w.r.IntN(5) {
		c := &client{w: w, name: fmt.Sprint("c", i), protocols: protocols}
		c.restart()
		w.clients = append(w.clients, c)
	}
	return w
}

func pick[T any](w *world, options ...T) T { return options[w.r.IntN(len(options))] }

func (w *world) oneIn(n int) bool { return w.r.IntN(n) == 0 }

func (w *world) unique(prefix string) string {
	w.serial++
	return fmt.Sprint(prefix, "-", w.serial)
}

// chooseConfig replaces all settings but the budget and the term.
func (w *world) chooseConfig() {
	w.cfg = group.Config{
		InitialRebalanceDelay: pick(w, -1, -1, time.Second, 3*time.Second),
		MaxSize:               pick(w, 0, 0, 0, 1, 2, 3),
		MaxOffsetMetadata:     500,
		OffsetsRetention:      pick(w, -1, time.Minute, time.Minute, time.Hour),
		OffsetsRetentionCheck: pick(w, 20*time.Second, time.Minute),
		Consumer: group.ConsumerConfig{
			MaxSize:      pick(w, 0, 0, 0, 1, 2, 3),
			Migration:    group.Migration(pick(w, 0, 0, 0, 0, 0, 1, 2, 3)),
			Assignors:    pick(w, nil, []string{"range", "uniform"}),
			RegexRefresh: pick(w, 0, 5*time.Second),
			Groups:       map[string]group.Timing{"h": {SessionTimeout: 20 * time.Second}},
		},
		Share:       group.ShareConfig{MaxSize: pick(w, 0, 0, 2)},
		Term:        w.cfg.Term,
		Budget:      w.cfg.Budget,
		NewMemberID: w.unique,
	}
	if !w.hooks {
		return
	}
	lag := pick(w, 0, 0, time.Minute)
	w.cfg.Reached = func() time.Time { return w.now.Add(-lag) }
	w.cfg.LongestRetention = func(own time.Duration) time.Duration { return own }
	w.cfg.Monotonic = func() time.Time { return w.monotonic }
	w.cfg.Generation = w.generationOf
	w.cfg.Followed = func(topic string) (time.Time, bool) { return w.now.Add(-lag), w.generationOf(topic) > 0 }
	w.cfg.Sealed = func(topic string, seals map[string]group.Seal) bool { return slices.Contains(seals["m"].Topics, topic) }
	w.cfg.SealOver = func(s group.Seal) bool { return s.Revision <= w.sealsOver }
}

func (w *world) generationOf(topic string) int64 {
	if topic == "c" {
		return 0
	}
	return w.generation
}

func (w *world) step() {
	switch p := w.r.IntN(200); {
	case p < 84:
		pick(w, w.clients...).act()
	case p < 112:
		w.handle(nil, group.Client{ID: "admin"}, w.adminRequest())
	case p < 148:
		w.decideWrite()
	case p < 160:
		w.finishTask()
	case p < 178:
		w.pass(time.Duration(w.r.IntN(3000)) * time.Millisecond)
	case p < 182:
		w.pass(time.Duration(w.r.IntN(100)) * time.Second)
	case p < 186:
		pick(w, w.clients...).leave()
	case p < 188:
		w.changeTopic()
	case p < 190:
		w.endTransaction()
	case p < 192:
		w.chooseConfig()
		w.out.input("configure", w.cfg.MaxSize)
		w.take(w.m.Configure(w.now, w.cfg))
	case p < 194:
		w.generation = w.r.Int64N(3)
		w.sealsOver = int64(w.serial)
	case p < 197:
		w.inspect()
	default:
		w.failOver()
	}
}

func (w *world) handle(sender *client, from group.Client, req kmsg.Request) {
	w.serial++
	if w.oneIn(3) {
		from.Creator = budget.Known(fair.Identity{})
	}
	w.out.input("request", w.serial)
	w.out.input("handle", req)
	w.take(w.m.Handle(w.now, request{serial: int64(w.serial), sender: sender}, from, req))
}

// take adds the effects of an event to the transcript, and passes them on.
func (w *world) take(fx group.Effects) {
	for _, ref := range fx.Parked {
		w.out.output("parked", ref.(request).serial)
	}
	for _, reply := range fx.Replies {
		ref := reply.Ref.(request)
		w.out.output("reply to", ref.serial)
		w.out.output("response", reply.Resp)
		if ref.sender != nil {
			ref.sender.receive(reply.Resp)
		}
	}
	for _, write := range fx.Writes {
		w.showWrite(write)
		w.writes = append(w.writes, &pendingWrite{Write: write})
	}
	for _, task := range fx.Tasks {
		w.out.output("task", task)
		w.tasks = append(w.tasks, task)
	}
	for _, took := range fx.Rebalanced {
		w.out.output("rebalanced", int64(took))
	}
	w.out.output("next tick", w.m.Next().UnixMilli())
	if w.cfg.Budget != nil {
		w.out.output("memory", w.cfg.Budget.Used())
	}
	if stats := w.m.Stats(); stats != w.stats {
		w.stats = stats
		w.out.output("stats", stats)
	}
}

func (w *world) showWrite(write *group.Write) {
	w.out.output("write", write.Group)
	if write.Transaction != nil {
		w.out.output("transaction", write.Transaction)
	}
	for _, r := range write.Records {
		if r.Value == nil {
			w.out.output("tombstone", r.Key)
			continue
		}
		w.out.output("key", r.Key)
		w.out.output("value", r.Value)
	}
}

func (w *world) inspect() {
	positions := w.m.Positions()
	slices.SortFunc(positions, func(a, b group.Position) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition),
			cmp.Compare(a.CommittedAt, b.CommittedAt))
	})
	readers := w.m.Readers()
	slices.SortFunc(readers, func(a, b group.Reader) int { return cmp.Compare(a.Group, b.Group) })
	w.out.output("positions", positions)
	w.out.output("readers", readers)
	w.out.output("sessions", w.m.Sessions(w.now))
}

// pass ticks at the first few deadlines on time, and then late.
func (w *world) pass(d time.Duration) {
	w.out.input("pass", d)
	until := w.now.Add(d)
	w.monotonic = w.monotonic.Add(d)
	for range w.r.IntN(4) {
		if next := w.m.Next(); next.After(w.now) && next.Before(until) {
			w.now = next
			w.take(w.m.Tick(w.now))
		}
	}
	w.now = until
	w.take(w.m.Tick(w.now))
}

// drain completes the writes and tasks, and those that follow from them.
func (w *world) drain() {
	for i := 0; i < 30 && len(w.writes)+len(w.tasks) > 0; i++ {
		w.decideWrite()
		w.finishTask()
	}
}

// decideWrite reports the outcome of a write, mostly of the oldest.
func (w *world) decideWrite() {
	if len(w.writes) == 0 {
		return
	}
	write := w.writes[0]
	if other := pick(w, w.writes...); !other.decided && w.oneIn(4) {
		write = other
	}
	write.decided = true
	if w.oneIn(w.faults) {
		write.err = pick[error](w, kerr.NotEnoughReplicas, kerr.MessageTooLarge, kerr.NotLeaderForPartition, errors.New("refused"))
	}
	for len(w.writes) > 0 && w.writes[0].decided {
		w.appendToLog(w.writes[0])
		w.writes = w.writes[1:]
	}
	w.out.input("stored", write.err)
	w.take(w.m.Stored(w.now, write.Write, write.err))
}

func (w *world) appendToLog(write *pendingWrite) {
	if write.err != nil {
		return
	}
	for _, r := range write.Records {
		entry := logEntry{Record: r, written: w.now}
		if write.Transaction != nil {
			entry.producer = write.Transaction.ProducerID
		}
		w.log = append(w.log, entry)
	}
}

func (w *world) endTransaction() {
	for len(w.writes) > 0 {
		w.decideWrite()
	}
	producer := pick[int64](w, 1, 2)
	commit := !w.oneIn(3)
	w.log = slices.DeleteFunc(w.log, func(e logEntry) bool { return e.producer == producer && !commit })
	for i := range w.log {
		if w.log[i].producer == producer {
			w.log[i].producer = 0
		}
	}
	w.out.input("end transaction", producer)
	w.m.EndTransaction(producer, commit)
	w.take(group.Effects{})
}

// finishTask runs any one task.
func (w *world) finishTask() {
	if len(w.tasks) == 0 {
		return
	}
	i := w.r.IntN(len(w.tasks))
	task := w.tasks[i]
	w.tasks = slices.Delete(w.tasks, i, i+1)
	for i, p := range task.Partitions {
		task.Partitions[i].Result = w.execute(task.Group, p)
	}
	w.out.input("finished", task)
	w.take(w.m.Finished(w.now, task))
}

// execute is the leader of a partition that holds the state of share groups.
func (w *world) execute(name string, p group.SharePartition) group.ShareResult {
	key := shareKey{group: name, topic: p.TopicID, index: p.Index}
	state := w.shares[key]
	unavailable := kerr.CoordinatorNotAvailable.Code
	switch {
	case w.oneIn(2 * w.faults):
		return pick(w,
			group.ShareResult{Code: unavailable},
			group.ShareResult{Code: unavailable, Fenced: share.Epoch{Term: p.Epoch.Term + 1}},
			group.ShareResult{Code: kerr.GroupMaxSizeReached.Code, Message: "full"},
			group.ShareResult{Found: true, Archiving: true},
			group.ShareResult{})
	case p.Op == share.Redrive:
		return group.ShareResult{State: &share.Group{}, Mirrored: w.oneIn(2)}
	case p.Op == 0 && !state.found:
		return group.ShareResult{}
	case p.Op == 0:
		return group.ShareResult{Found: true, Start: state.start, Finished: share.Below(max(state.start, 0) + w.r.Int64N(2))}
	case state.epoch.Compare(p.Epoch) > 0:
		return group.ShareResult{Code: unavailable, Fenced: state.epoch}
	}
	if p.Op != share.Initialize || !state.found {
		state.start = p.Start
	}
	w.shares[key] = shareState{found: p.Op != share.Delete, epoch: p.Epoch, start: state.start}
	return group.ShareResult{}
}

func (w *world) createTopic(name string) {
	w.serial++
	id := [16]byte{byte(w.r.Uint32()), byte(w.serial), byte(w.serial >> 8), 1}
	w.topics = append(w.topics, group.Topic{Name: name, ID: id, Partitions: 1 + w.r.Int32N(4)})
}

// changeTopic creates, grows or deletes a topic.
func (w *world) changeTopic() {
	name := pick(w, topicNames...)
	var deleted []group.DeletedTopic
	switch i := slices.IndexFunc(w.topics, func(t group.Topic) bool { return t.Name == name }); {
	case w.oneIn(8) && w.topic("huge").ID == [16]byte{}: // too large for a share group
		w.topics = append(w.topics, group.Topic{Name: "huge", ID: [16]byte{15: 1}, Partitions: 200_000})
	case i < 0:
		w.createTopic(name)
	case w.oneIn(2):
		w.topics[i].Partitions++
	default:
		deleted = append(deleted, group.DeletedTopic{Name: name, ID: w.topics[i].ID, At: pick(w, time.Time{}, w.now.Add(-20*time.Second))})
		w.topics = slices.Delete(w.topics, i, i+1)
	}
	w.setTopics()
	w.take(w.m.RemoveTopics(w.now, deleted...))
}

func (w *world) setTopics() {
	w.out.input("topics", w.topics)
	w.take(w.m.SetTopics(w.now, group.NewTopics(slices.Clone(w.topics))))
}

// topic returns a topic of that name, which has no id if it does not exist.
func (w *world) topic(name string) group.Topic {
	for _, t := range w.topics {
		if t.Name == name {
			return t
		}
	}
	return group.Topic{Name: name, Partitions: 1}
}

// failOver replaces the machine by one that loads the log.
func (w *world) failOver() {
	w.out.input("fail over", len(w.writes))
	sessions := w.m.Sessions(w.now)
	w.take(w.m.Resign(w.now))
	if w.oneIn(4) {
		w.useResignedMachine()
	}
	for _, write := range w.writes[:w.r.IntN(len(w.writes)+1)] {
		w.appendToLog(write)
	}
	w.writes = nil
	w.tasks = nil
	w.alterLog()
	if w.oneIn(8) {
		w.now = w.now.Add(-24 * time.Hour)
	}
	w.load()
	if w.oneIn(2) {
		w.pass(time.Duration(w.r.IntN(2000)) * time.Millisecond)
		w.take(w.m.Inherit(w.now, sessions))
	}
}

func (w *world) useResignedMachine() {
	pick(w, w.clients...).act()
	w.handle(nil, group.Client{}, w.adminRequest())
	w.take(w.m.Configure(w.now, w.cfg))
	w.take(w.m.Inherit(w.now, nil))
	w.take(w.m.Resign(w.now))
	w.setTopics()
	w.pass(time.Second)
	w.finishTask()
	w.inspect()
}

// alterLog may compact the log, cut it within a flush, or corrupt a record.
func (w *world) alterLog() {
	if len(w.log) == 0 {
		return
	}
	switch entry := &w.log[w.r.IntN(len(w.log))]; w.r.IntN(10) {
	case 0, 1:
		w.compact()
	case 2, 3, 4:
		w.log = w.log[:max(len(w.log)-w.r.IntN(8), 0)]
	case 5:
		entry.Value = entry.Value[:w.r.IntN(len(entry.Value)+1)]
	case 6:
		entry.Key = entry.Key[:w.r.IntN(len(entry.Key)+1)]
	case 7:
		entry.Value = []byte{0, 9} // a newer version
	}
}

func (w *world) compact() {
	last := make(map[string]int)
	for i, e := range w.log {
		last[string(e.Key)] = i
	}
	var kept []logEntry
	for i, e := range w.log {
		if last[string(e.Key)] == i && e.Value != nil {
			kept = append(kept, e)
		}
	}
	w.log = kept
}

func (w *world) load() {
	w.cfg.Term++
	w.cfg.Budget = nil
	if size := pick[int64](w, 0, 1<<30, 1<<30, 1<<30, 1<<30, 6<<10, 12<<10, 100<<10); size > 0 {
		w.cfg.Budget = budget.New("groups", "--flag", size, slog.New(slog.DiscardHandler), nil)
	}
	w.m = group.New(w.cfg)
	w.setTopics()
	for _, e := range w.log {
		var err error
		if e.producer != 0 {
			err = w.m.LoadUndecided(e.Record, e.producer)
		} else {
			err = w.m.Load(e.Record, e.written)
		}
		if err != nil {
			w.out.output("unreadable", err.Error())
		}
	}
	w.take(w.m.Loaded(w.now))
}
