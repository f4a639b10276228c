package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// start runs a coordinator until the test ends, or stop is called.
func start(t testing.TB, opts Options) (c *Coordinator, stop func()) {
	t.Helper()
	c = New(opts)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-ended
	}
	t.Cleanup(stop)
	return c, stop
}

// startCommitted starts a coordinator to which group g has committed 1.
func startCommitted(t testing.TB, l statelog.Log) (c *Coordinator, stop func()) {
	t.Helper()
	c, stop = start(t, options(l))
	serves(t, c)
	if err := commitCode(t, ask(c, commit("g", 1))); err != nil {
		t.Fatal(err)
	}
	return c, stop
}

func serves(t testing.TB, c *Coordinator) {
	t.Helper()
	testwait.True(t, "the coordinator serves", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.state == serving
	})
}

// What was committed is read back, by the next coordinator too.
func TestOffsetsSurviveCoordinators(t *testing.T) {
	l := newMemLog()
	for round := range int64(3) {
		opts := options(l)
		opts.Term = uint64(round + 1)
		l.lead(opts.Term)
		c, stop := start(t, opts)
		serves(t, c)
		for g := range 5 {
			name := fmt.Sprint("g", g)
			want := round*10 - 10 + int64(g)
			if round == 0 {
				want = -1
			}
			if got := committed(t, ask(c, fetch(name))); got != want {
				t.Errorf("round %d: %s is at %d, want %d", round, name, got, want)
			}
			if err := commitCode(t, ask(c, commit(name, round*10+int64(g)))); err != nil {
				t.Errorf("round %d: commit: %v", round, err)
			}
		}
		stop()
		if a := ask(c, fetch("g0")); a.wait(t).err != kerr.NotCoordinator {
			t.Errorf("after the end: %v", a.err)
		}
	}
}

// A compacted log has gaps, at its end too; what is left is what counts.
func TestCompactedLog(t *testing.T) {
	l := newMemLog()
	c, stop := start(t, options(l))
	serves(t, c)
	for i := range 5 {
		if err := commitCode(t, ask(c, commit([]string{"g", "h"}[i%2], int64(i)))); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	for _, test := range []struct {
		gone []int
		g, h int64
	}{
		{[]int{0, 1, 2}, 4, 3}, // all but the last of each
		{[]int{1}, -1, 3},      // the end is gone
		{[]int{0}, -1, -1},
	} {
		l.compact(test.gone...)
		c, stop := start(t, options(l))
		serves(t, c)
		if g, h := committed(t, ask(c, fetch("g"))), committed(t, ask(c, fetch("h"))); g != test.g || h != test.h {
			t.Errorf("without %v: %d and %d, want %d and %d", test.gone, g, h, test.g, test.h)
		}
		stop()
	}
}

// brokenLog is a log of which the second batch can't be read, or is damaged.
type brokenLog struct {
	*memLog
	damaged bool
}

func (l brokenLog) Read(offset int64, maxBytes int) ([]byte, error) {
	chunk, err := l.memLog.Read(offset, maxBytes)
	switch {
	case offset == 0:
		return chunk, err
	case l.damaged:
		return chunk[:len(chunk)-1], err
	}
	return nil, io.ErrUnexpectedEOF
}

// Groups are not coordinated from a part of the log: they would begin again where they
// were then.
func TestUnreadableLog(t *testing.T) {
	l := newMemLog()
	c, stop := start(t, options(l))
	serves(t, c)
	for i := range int64(2) {
		if err := commitCode(t, ask(c, commit("g", i))); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	for _, damaged := range []bool{false, true} {
		if m, err := New(options(brokenLog{l, damaged})).load(t.Context()); m != nil || err == nil {
			t.Errorf("damaged %v: %v, %v", damaged, m, err)
		}
	}
}

// What comes while a batch is on its way shares the next one.
func TestCommitsShareBatches(t *testing.T) {
	l := newMemLog()
	c, _ := start(t, options(l))
	serves(t, c)
	l.set(func() { l.hold = true })
	all := []*asked{ask(c, commit("g", 0))}
	testwait.True(t, "the first batch is on its way", func() bool { return l.heldCount() == 1 })
	c.mu.Lock() // the coordinator can't take any before all are there
	const n = 500
	for i := range n {
		x := &asked{done: make(chan struct{})}
		all = append(all, x)
		c.waiting++
		c.calls = append(c.calls, &call{req: commit(fmt.Sprint("g", i), int64(i)), done: settle(x)})
	}
	c.poke()
	c.mu.Unlock()
	testwait.True(t, "the second batch is on its way", func() bool { return l.heldCount() >= 2 })
	l.release()
	for _, a := range all {
		if err := commitCode(t, a); err != nil {
			t.Fatal(err)
		}
	}
	if got := l.batches(); got != 2 {
		t.Errorf("%d batches, want 2", got)
	}
}

// A read is not answered before the term is confirmed, and many share one
// confirmation.
func TestReadsAreVerified(t *testing.T) {
	l := newMemLog()
	c, _ := start(t, options(l))
	serves(t, c)
	gate := make(chan struct{})
	l.set(func() { l.gate = gate })
	first := ask(c, fetch("g"))
	testwait.True(t, "a confirmation is under way", func() bool { return l.verifyCount() == 1 })
	var more []*asked
	for range 100 {
		more = append(more, ask(c, fetch("g")))
	}
	// A commit passes them: by its answer the coordinator has taken all before it.
	if err := commitCode(t, ask(c, commit("g", 7))); err != nil {
		t.Fatal(err)
	}
	if first.answered() || more[99].answered() {
		t.Fatal("a read was answered without a confirmation")
	}
	l.set(func() { l.gate = nil })
	close(gate)
	committed(t, first)
	for _, a := range more {
		committed(t, a)
	}
	if got := l.verifyCount(); got != 2 {
		t.Errorf("%d confirmations, want 2", got)
	}
}

func TestUnconfirmedReadsAreRefused(t *testing.T) {
	l := newMemLog()
	c, _ := start(t, options(l))
	serves(t, c)
	l.set(func() { l.unsure = errors.New("no majority") })
	if a := ask(c, fetch("g")).wait(t); a.err != kerr.NotCoordinator {
		t.Errorf("got %v", a.err)
	}
}

// While the log is not the leader's, clients are asked to wait; when the term is
// over, to look elsewhere.
func TestStates(t *testing.T) {
	l := newMemLog()
	l.lead(0)
	c, _ := start(t, options(l))
	if a := ask(c, fetch("g")).wait(t); a.err != kerr.CoordinatorLoadInProgress {
		t.Errorf("loading: %v", a.err)
	}
	groups := options(l).Groups
	groups.MaxOffsetMetadata = 1
	c.Configure(groups)
	l.lead(1)
	serves(t, c)
	long := commit("g", 1)
	long.Topics[0].Partitions[0].Metadata = kmsg.StringPtr("long")
	if err := commitCode(t, ask(c, long)); err != kerr.OffsetMetadataTooLarge {
		t.Errorf("beyond what was configured while it was loading: %v", err)
	}
	l.lead(0)
	if err := commitCode(t, ask(c, commit("g", 1))); err != kerr.NotCoordinator {
		t.Errorf("deposed: %v", err)
	}
	testwait.True(t, "the coordinator is over", func() bool {
		return errors.Is(ask(c, fetch("g")).wait(t).err, kerr.NotCoordinator)
	})
	if l.batches() != 0 {
		t.Error("a deposed coordinator has written")
	}
}

// Members go on while the log is read, and when there are too many requests: clients
// take COORDINATOR_LOAD_IN_PROGRESS for fatal in a SyncGroup, some in a Heartbeat too.
func TestMembersOutlastLoading(t *testing.T) {
	l := newMemLog()
	l.lead(0)
	c, _ := start(t, options(l))
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Version = 4
	a := ask(c, beat).wait(t)
	if resp, ok := a.resp.(*kmsg.HeartbeatResponse); !ok || a.err != nil || resp.ErrorCode != 0 || resp.Version != 4 {
		t.Errorf("heartbeat: %+v, %v", a.resp, a.err)
	}
	if a := ask(c, kmsg.NewPtrSyncGroupRequest()).wait(t); a.err != kerr.RebalanceInProgress {
		t.Errorf("sync: %v", a.err)
	}
}

// A batch whose fate is unknown ends the machine; the next one is loaded from
// the log, whatever it holds.
func TestDoubtReloads(t *testing.T) {
	l := newMemLog()
	c, _ := startCommitted(t, l)
	l.set(func() { l.fail = partition.ErrNotLeader })
	if err := commitCode(t, ask(c, commit("g", 2))); err != kerr.NotCoordinator {
		t.Fatalf("in doubt: %v", err)
	}
	l.set(func() { // it was committed after all
		l.fail = nil
		l.put(append([]byte(nil), l.bytes[l.starts[len(l.starts)-1]:]...))
	})
	testwait.True(t, "a new machine serves", func() bool {
		a := ask(c, fetch("g")).wait(t)
		return a.err == nil && committed(t, a) == 1
	})
	if err := commitCode(t, ask(c, commit("g", 3))); err != nil {
		t.Fatal(err)
	}
}

// What the log refuses for good is told, and the coordinator goes on.
func TestRefusedWrites(t *testing.T) {
	for _, test := range []struct{ fail, want error }{
		{partition.ErrBusy, kerr.CoordinatorNotAvailable},
		{partition.ErrTooLarge, nil}, // whatever Kafka says: the machine chooses
	} {
		l := newMemLog()
		c, _ := start(t, options(l))
		serves(t, c)
		l.set(func() { l.fail = test.fail })
		err := commitCode(t, ask(c, commit("g", 2)))
		if err == nil || test.want != nil && !errors.Is(err, test.want) {
			t.Errorf("%v: %v", test.fail, err)
		}
		l.set(func() { l.fail = nil })
		if got := committed(t, ask(c, fetch("g"))); got != -1 {
			t.Errorf("%v: offset %d is there", test.fail, got)
		}
		if err := commitCode(t, ask(c, commit("g", 3))); err != nil {
			t.Errorf("%v: the next one: %v", test.fail, err)
		}
	}
}

// More than MaxWaiting requests are asked to come back.
func TestWaitingIsBounded(t *testing.T) {
	l := newMemLog()
	opts := options(l)
	opts.MaxWaiting = 10
	c, _ := start(t, opts)
	serves(t, c)
	l.set(func() { l.hold = true })
	var all []*asked
	for i := range 15 {
		all = append(all, ask(c, commit("g", int64(i))))
	}
	for i, a := range all[10:] {
		if a.wait(t).err != kerr.CoordinatorLoadInProgress {
			t.Errorf("request %d: %v", 10+i, a.err)
		}
	}
	testwait.True(t, "what was taken is on its way", func() bool { return l.heldCount() > 0 })
	l.release()
	for _, a := range all[:10] {
		if err := commitCode(t, a); err != nil {
			t.Error(err)
		}
	}
}

// The joins of a group that waits for a member stop no other group, and a member cannot pile them up.
func TestParkedJoinsStopNobody(t *testing.T) {
	opts := options(newMemLog())
	opts.MaxWaiting = 10
	c, _ := start(t, opts)
	serves(t, c)
	if _, err := synced(t, c, "stuck", "", 1); err != nil {
		t.Fatal(err)
	}
	park := func(req *kmsg.JoinGroupRequest) *asked {
		t.Helper()
		a := ask(c, req)
		if err := commitCode(t, ask(c, commit("other", 1))); err != nil {
			t.Fatal(err)
		}
		return a
	}
	for range 2 * opts.MaxWaiting {
		park(join("stuck", "", 1))
	}
	if _, err := synced(t, c, "new", "", 1); err != nil {
		t.Fatal(err)
	}

	again := join("stuck", "", 1)
	again.Version = 4
	again.MemberID = ask(c, again).wait(t).resp.(*kmsg.JoinGroupResponse).MemberID
	first := park(again)
	for range 4 {
		park(again)
	}
	if code := first.wait(t).resp.(*kmsg.JoinGroupResponse).ErrorCode; code != kerr.RebalanceInProgress.Code {
		t.Errorf("the oldest of a member's joins got code %d", code)
	}
}

// The offsets of a topic that is deleted are forgotten, for good.
func TestRemoveTopic(t *testing.T) {
	l := newMemLog()
	c, stop := startCommitted(t, l)
	c.RemoveTopic(group.DeletedTopic{Name: "t", At: time.Now()})
	testwait.True(t, "the offset is gone", func() bool { return committed(t, ask(c, fetch("g"))) == -1 })
	testwait.True(t, "that is in the log", func() bool { return l.batches() == 2 })
	stop()
	c, _ = start(t, options(l))
	serves(t, c)
	if got := committed(t, ask(c, fetch("g"))); got != -1 {
		t.Errorf("the next coordinator has offset %d", got)
	}
}

// A coordinator whose machine ends before the deletion is known to be in the log tells the
// next one of it.
func TestRemoveTopicInDoubt(t *testing.T) {
	l := newMemLog()
	c, _ := startCommitted(t, l)
	l.set(func() { l.hold = true })
	c.RemoveTopic(group.DeletedTopic{Name: "t", At: time.Now()})
	testwait.True(t, "the tombstone is on its way", func() bool { return l.heldCount() == 1 })
	l.set(func() { l.fail = partition.ErrNotLeader })
	l.release()
	l.set(func() { l.fail = nil })
	var a *asked
	testwait.True(t, "a new machine serves", func() bool {
		a = ask(c, fetch("g")).wait(t)
		return a.err == nil
	})
	if got := committed(t, a); got != -1 {
		t.Errorf("the offset is %d", got)
	}
}

// deafLog takes nothing after a moment, though it is led on.
type deafLog struct {
	*memLog
	refused atomic.Int64
}

func (l *deafLog) Append(_ partition.Write, done func(partition.AppendResult)) {
	if l.refused.Add(1) < 100 { // or time would not go on
		go done(partition.AppendResult{Err: partition.ErrNotLeader})
	}
}

// While the deletion of a topic can't be written, the log is not loaded again and again.
func TestRemoveTopicFromDeafLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMemLog()
		_, stop := startCommitted(t, l)
		stop()
		deaf := &deafLog{memLog: l}
		c, stop := start(t, options(deaf))
		defer stop()
		c.RemoveTopic(group.DeletedTopic{Name: "t", At: time.Now()})
		time.Sleep(20 * reloadDelay)
		if n := deaf.refused.Load(); n < 2 || n > 21 {
			t.Errorf("%d attempts in 20 delays", n)
		}
	})
}

// A commit that came just before its topic was deleted does not outlast it.
func TestRemoveTopicAfterCommit(t *testing.T) {
	c, _ := start(t, options(newMemLog()))
	serves(t, c)
	a := &asked{done: make(chan struct{})}
	c.mu.Lock() // the coordinator takes both at once
	c.waiting++
	c.calls = append(c.calls, &call{req: commit("g", 1), done: settle(a)})
	c.removed = append(c.removed, group.DeletedTopic{Name: "t", At: time.Now()})
	c.poke()
	c.mu.Unlock()
	if err := commitCode(t, a); err != nil {
		t.Fatal(err)
	}
	if got := committed(t, ask(c, fetch("g"))); got != -1 {
		t.Errorf("the offset is %d", got)
	}
}

// Nobody is told offsets of a topic that was deleted before the coordinator began.
func TestRemoveTopicBeforeReads(t *testing.T) {
	l := newMemLog()
	_, stop := startCommitted(t, l)
	stop()
	c := New(options(l))
	c.RemoveTopic(group.DeletedTopic{Name: "t", At: time.Now()})
	m, err := c.load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.enter(serving)
	a := ask(c, fetch("g"))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { newTerm(c, m, time.Now()).serve(ctx) })
	if got := committed(t, a); got != -1 {
		t.Errorf("the offset is %d", got)
	}
	cancel()
	wg.Wait()
}

// However many topics were deleted in the last week, a coordinator that begins goes through
// its groups once.
func TestRemoveManyTopics(t *testing.T) {
	term := newTerm(New(options(newMemLog())), group.New(group.Config{}), time.Now())
	term.tick()
	term.m.Loaded(term.now)
	for i := range 100 {
		fx := term.m.Handle(term.now, nil, group.Client{}, commit(fmt.Sprint("g", i), 1))
		term.m.Stored(term.now, fx.Writes[0], nil)
	}
	topics := make([]group.DeletedTopic, 1000)
	for i := range topics {
		topics[i] = group.DeletedTopic{Name: fmt.Sprint("gone", i), At: term.now}
	}
	one := testing.AllocsPerRun(1, func() { term.remove(topics[:1]) })
	all := testing.AllocsPerRun(1, func() { term.remove(topics) })
	if each := (all - one) / float64(len(topics)); each > 2 { // a list of the groups takes more
		t.Errorf("%v allocations for each topic that no group knows", each)
	}
	topics[0].Name, topics[1].Name = "t", "t" // it was made again
	topics[1].At = time.Time{}
	if term.remove(topics); len(term.writes) != 100 {
		t.Errorf("%d writes forget the offsets of 100 groups", len(term.writes))
	}
}

func TestEncodeBatch(t *testing.T) {
	records := []group.Record{
		{Key: []byte("a"), Value: []byte("1")}, {Key: []byte("b")}, {Key: []byte{}, Value: []byte{}},
		{Key: bytes.Repeat([]byte("k"), 300), Value: bytes.Repeat([]byte("v"), 70_000)},
	}
	b, rest, err := record.NextBatch(encodeBatch(records, 1234, nil))
	if err != nil || len(rest) != 0 {
		t.Fatal(err, len(rest))
	}
	if err := b.Validate(); err != nil {
		t.Fatal(err)
	}
	if b.MaxTimestamp() != 1234 || b.BaseTimestamp() != 1234 || b.ProducerID() != -1 || b.LastOffsetDelta() != 3 {
		t.Errorf("header of %x", []byte(b[:record.BatchHeaderLen]))
	}
	i := 0
	err = record.Records(b, func(offset, ts int64, key, value []byte) bool {
		w := records[i]
		if offset != int64(i) || ts != 1234 || !bytes.Equal(key, w.Key) || !bytes.Equal(value, w.Value) || (value == nil) != (w.Value == nil) {
			t.Errorf("record %d: offset %d, time %d", i, offset, ts)
		}
		i++
		return true
	})
	if err != nil || i != len(records) {
		t.Errorf("%d records, %v", i, err)
	}
}

// Whatever the log holds, loading it ends without a panic.
func FuzzLoad(f *testing.F) {
	good := encodeBatch([]group.Record{{Key: []byte{0, 1, 0, 1, 'g', 0, 1, 't', 0, 0, 0, 0}, Value: []byte{0, 1}}}, 1, nil)
	f.Add(good)
	f.Add(append(good, good...))
	f.Fuzz(func(t *testing.T, log []byte) {
		c := New(options(bytesLog(log)))
		m, err := c.load(context.Background())
		if (m == nil) == (err == nil) {
			t.Fatal("a machine or an error, not", m, err)
		}
	})
}

// bytesLog is a log that is whatever one likes.
type bytesLog []byte

func (l bytesLog) Serves(uint64) (start, end int64, ok bool) { return 0, 1 << 40, true }
func (l bytesLog) Changed() <-chan struct{}                  { return nil }
func (l bytesLog) Append(_ partition.Write, done func(partition.AppendResult)) {
	done(partition.AppendResult{})
}
func (l bytesLog) Outcomes() ([]partition.OpenTransaction, []record.Aborted, error) {
	return nil, nil, nil
}
func (l bytesLog) MaxBatch() int       { return 1 << 20 }
func (l bytesLog) Verify(uint64) error { return nil }
func (l bytesLog) Read(offset int64, _ int) ([]byte, error) {
	if offset > 0 {
		return nil, nil
	}
	return append([]byte(nil), l...), nil
}
