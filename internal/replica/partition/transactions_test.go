package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func txn(producer int64, epoch int16, number int64) Transaction {
	return Transaction{ProducerID: producer, Epoch: epoch, Number: number}
}

// transactor applies entries with transactions to a state machine that serves reads.
type transactor struct {
	expect
	p         *Partition
	sequences map[[2]int64]int32 // by producer and epoch
	now       int64
}

func newTransactor(t *testing.T) *transactor {
	w := seglog.NewWriter(seglog.WriterOptions{})
	t.Cleanup(func() { w.Close() })
	r := &transactor{expect: expect{t}, p: openMachine(t, w), sequences: make(map[[2]int64]int32), now: 1000}
	r.p.status.Leading, r.p.status.Term = true, 1
	r.apply(command{kind: kindEpochStart, arg: [2]int64{2000}}, nil)
	return r
}

func (r *transactor) apply(c command, data []byte) *outcome {
	r.Helper()
	r.now++
	c.time = r.now
	out := solo(r.p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Data: data, Extensions: c.encode()}})[0].(*outcome)
	if out.err != nil {
		r.Fatal(out.err)
	}
	return out
}

func (r *transactor) step(w Write) batchOutcome {
	r.Helper()
	return r.apply(command{kind: kindTransactions, arg: [2]int64{0, int64(producers.AtZero)}, steps: []step{w.step()}}, w.Batch).batches[0]
}

// write sends one record in a transaction, or with number 0 outside of any.
func (r *transactor) write(t Transaction, key, value string) error {
	r.Helper()
	at := [2]int64{t.ProducerID, int64(t.Epoch)}
	b := record.Builder{Producer: &record.Sequence{ID: t.ProducerID, Epoch: t.Epoch, First: r.sequences[at]}}
	b.Add(r.now, []byte(key), []byte(value))
	batch := b.Batch()
	if t.Number != 0 {
		batch.SetTransactional()
	}
	err := r.step(Write{Batch: batch, Number: t.Number}).err
	if err == nil {
		r.sequences[at]++
	}
	return err
}

func (r *transactor) end(t Transaction, commit bool) batchOutcome {
	r.Helper()
	return r.step(Write{Marker: &Marker{Transaction: t, Commit: commit}})
}

func (r *transactor) restart() {
	r.Helper()
	if err := solo(r.p).Restore(io.NopCloser(bytes.NewReader(persist(r.T, r.p)))); err != nil {
		r.Fatal(err)
	}
	r.p.abortReader.cache = nil
}

// compact seals the log and compacts what is stable. Markers go at the next compaction.
func (r *transactor) compact() {
	r.Helper()
	if base, ok := r.p.log.Active(); ok {
		r.apply(command{kind: kindRoll, arg: [2]int64{base}}, nil)
	}
	o, _ := r.p.Offsets()
	upTo, _ := planCompaction(r.p.log.State(), o.LastStable, Settings{CleanupCompact: true}, r.p.cfg.Now(), nil)
	r.apply(command{kind: kindCompact, arg: [2]int64{upTo}}, nil)
	if _, _, err := r.p.compactor.Compact(r.Context(), CompactLimits{Memory: 1 << 20}); err != nil {
		r.Fatal(err)
	}
}

type txnRecord struct {
	offset     int64
	key, value string
}

// committed reads as a Kafka client does: it uses only the producers and first offsets of each
// response's aborted transactions, and ends a transaction at its marker.
func (r *transactor) committed(from int64, maxBytes int) (all []txnRecord) {
	r.Helper()
	for {
		got, err := r.p.Fetch(Fetch{Offset: from, MaxBytes: maxBytes, MinOne: true, Committed: true})
		if err != nil {
			r.Fatal(err)
		}
		if got.Data.Len() == 0 {
			return all
		}
		rest, skipped := slices.Concat(got.Data.Bytes()...), make(map[int64]bool)
		got.Data.Release()
		for len(rest) > 0 {
			var b record.Batch
			b, rest, _ = record.NextBatch(rest)
			got.Aborted = slices.DeleteFunc(got.Aborted, func(a record.Aborted) bool {
				skipped[a.ProducerID] = skipped[a.ProducerID] || a.First <= b.LastOffset()
				return a.First <= b.LastOffset()
			})
			if m, ok := b.Marker(); ok && !m.Commit {
				skipped[m.ProducerID] = false
			}
			if from = b.LastOffset() + 1; b.Control() || b.Transactional() && skipped[b.ProducerID()] {
				continue
			}
			if err := record.Records(b, func(offset, _ int64, key, value []byte) bool {
				all = append(all, txnRecord{offset, string(key), string(value)})
				return true
			}); err != nil {
				r.Fatal(err)
			}
		}
	}
}

func values(all []txnRecord) (list []string) {
	for _, r := range all {
		list = append(list, r.value)
	}
	return list
}

func TestLogOrderSettlesRaces(t *testing.T) {
	r := newTransactor(t)
	first, second, fenced := txn(7, 0, 10), txn(7, 0, 11), txn(7, 1, 12)
	want := func(what string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	r.end(first, false)
	r.restart()
	want("a batch behind its marker", r.write(first, "k", "late"), ErrTransactionOver)
	want("the next transaction", r.write(second, "k", "second"), nil)
	want("a plain batch meanwhile", r.write(txn(7, 0, 0), "k", "plain"), ErrInTransaction)
	if out := r.end(first, false); out.ended != Unchanged || r.p.OpenNumber(7, 0) != second.Number {
		t.Errorf("a repeated marker has ended the next transaction: %+v", out)
	}
	if o, _ := r.p.Offsets(); o.LastStable != 1 || o.HighWatermark != 2 {
		t.Errorf("with an open transaction: %+v", o)
	}
	r.end(second, true)
	want("a transaction whose marker gets lost", r.write(txn(7, 0, 12), "k", "orphan"), nil)
	want("the one after it", r.write(txn(7, 0, 13), "k", "blocked"), ErrEarlierTransaction)
	if fenced.Number = 13; r.end(fenced, true).ended != Aborted {
		t.Error("another transaction's marker has committed the orphan")
	}
	want("the fenced epoch", r.write(txn(7, 0, 14), "k", "zombie"), ErrProducerEpoch)

	want("a transaction for an operator to abort", r.write(txn(7, 1, 14), "k", "stuck"), nil)
	want("an abort with another epoch", r.end(txn(7, 0, 0), false).err, ErrProducerEpoch)
	if out := r.end(txn(7, 1, 0), true); out.ended != Aborted {
		t.Errorf("an operator's marker: %+v", out)
	}
	want("a batch behind it", r.write(txn(7, 1, 14), "k", "late"), ErrTransactionOver)
	if o, _ := r.p.Offsets(); !slices.Equal(values(r.committed(0, 1<<20)), []string{"second"}) || o.LastStable != o.HighWatermark {
		t.Errorf("read %v at %+v", r.committed(0, 1<<20), o)
	}
}

func TestExpirySparesTransactions(t *testing.T) {
	r := newTransactor(t)
	open, over := txn(1, 0, 5), txn(2, 0, 5)
	if err := r.write(open, "k", "v"); err != nil {
		t.Fatal(err)
	}
	r.end(over, false)
	r.apply(command{kind: kindExpire, arg: [2]int64{r.now + 1}}, nil)
	if err := r.write(over, "k", "late"); !errors.Is(err, ErrTransactionOver) {
		t.Errorf("just after its marker: %v", err)
	}
	r.now += txnstate.FinishedLife.Milliseconds()
	r.apply(command{kind: kindExpire, arg: [2]int64{r.now}}, nil)
	if known, err := r.p.Producers(); err != nil || len(known) != 1 || known[0].OpenAt != 0 || r.write(open, "k", "w") != nil {
		t.Errorf("known are %+v: %v", known, err)
	}
}

// model runs random transactions, and knows which records count.
type model struct {
	*transactor
	rnd     *rand.Rand
	current [5]Transaction
	open    [5][]txnRecord
	counts  []txnRecord
}

func newModel(t *testing.T) *model {
	seed := testseed.For(t)
	m := &model{transactor: newTransactor(t), rnd: rand.New(rand.NewPCG(seed, 0))}
	for i := range m.current {
		m.current[i] = txn(int64(i), 0, 1)
	}
	return m
}

func (m *model) act() {
	i := m.rnd.IntN(len(m.current))
	if len(m.open[i]) > 0 && m.rnd.IntN(2) == 0 {
		m.finish(i, m.rnd.IntN(3) == 0)
		return
	}
	r := txnRecord{m.p.next, fmt.Sprint(m.rnd.IntN(20)), fmt.Sprint("at ", m.p.next)}
	if err := m.write(m.current[i], r.key, r.value); err != nil {
		m.Fatal(err)
	}
	m.open[i] = append(m.open[i], r)
}

func (m *model) finish(i int, commit bool) {
	m.current[i].Epoch += int16(m.rnd.IntN(2))
	if m.end(m.current[i], commit); commit {
		m.counts = append(m.counts, m.open[i]...)
		slices.SortFunc(m.counts, func(a, b txnRecord) int { return int(a.offset - b.offset) })
	}
	m.open[i] = nil
	m.current[i].Number++
}

// stable returns the records that a committed reader must get from an offset on.
func (m *model) stable(from int64) []txnRecord {
	limit := m.p.next
	for _, open := range m.open {
		if len(open) > 0 {
			limit = min(limit, open[0].offset)
		}
	}
	return slices.DeleteFunc(slices.Clone(m.counts), func(r txnRecord) bool { return r.offset < from || r.offset >= limit })
}

// TestAbortedModel has so many aborts that most are read from the markers.
func TestAbortedModel(t *testing.T) {
	m := newModel(t)
	for round := range 8 {
		for range 1000 {
			m.act()
		}
		if m.restart(); round%3 == 2 {
			m.apply(command{kind: kindLogStart, arg: [2]int64{m.p.next / 4}}, nil)
		}
		start := m.p.log.Start()
		for _, from := range []int64{start, start + m.rnd.Int64N(m.p.next-start)} {
			if got, want := m.committed(from, m.rnd.IntN(1000)), m.stable(from); !slices.Equal(got, want) {
				t.Fatalf("round %d, from %d: read %d records, want %d", round, from, len(got), len(want))
			}
		}
	}
	if index := m.p.state.transactions.Aborted(); len(index.Runs) < 2 || len(index.Recent) >= 2*txnstate.RunLength {
		t.Errorf("%d runs and %d recent transactions", len(index.Runs), len(index.Recent))
	}
}

func table(all []txnRecord) map[string]txnRecord {
	last := make(map[string]txnRecord)
	for _, r := range all {
		last[r.key] = r
	}
	return last
}

// TestCompactedTransactionsModel: compaction shows no aborted record, loses no committed value, and
// removes the markers.
func TestCompactedTransactionsModel(t *testing.T) {
	m := newModel(t)
	for round := range 40 {
		for range m.rnd.IntN(60) {
			m.act()
		}
		sum := func() string {
			v, err := m.p.Storage().Values(t.Context(), seglog.ValuesRequest{To: m.p.next}, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			return v.Sum
		}
		before := sum()
		if m.compact(); round%4 == 0 {
			m.restart()
		}
		got, want := m.committed(0, m.rnd.IntN(1000)), m.stable(0)
		if !maps.Equal(table(got), table(want)) || slices.ContainsFunc(got, func(r txnRecord) bool { return !slices.Contains(want, r) }) || sum() != before {
			t.Fatalf("round %d: read %v, want the last values of %v", round, got, want)
		}
	}
	for i := range m.current {
		m.finish(i, true)
	}
	m.compact()
	m.compact()
	for _, b := range m.batches(m.p.next) {
		if b.Control() || b.Transactional() {
			t.Errorf("the batch at %d still belongs to a transaction", b.BaseOffset())
		}
	}
}

func (r *transactor) batches(end int64) (all []record.Batch) {
	for at := r.p.log.Start(); at < end; at = all[len(all)-1].LastOffset() + 1 {
		data, _, err := r.p.Read(at, 0, true)
		if err != nil {
			r.Fatal(err)
		}
		all = append(all, slices.Concat(data.Bytes()...))
		data.Release()
	}
	return all
}

func TestRefillAbortsWhatIsOpen(t *testing.T) {
	m, into := newModel(t), newTransactor(t)
	for range 200 {
		m.act()
	}
	m.compact()
	for range 200 {
		m.act()
	}
	into.apply(command{kind: kindRefillBegin, arg: [2]int64{1, 0}}, nil)
	for i, b := range m.batches(m.p.next) {
		if into.apply(command{kind: kindRefill, arg: [2]int64{1}}, b); i%50 == 0 {
			into.restart()
		}
	}
	into.apply(command{kind: kindRefillEnd, arg: [2]int64{0, m.p.next}}, nil)
	for i := range m.current {
		m.finish(i, false)
	}
	if o, _ := into.p.Offsets(); o.LastStable != o.HighWatermark || !slices.Equal(into.committed(0, 500), m.committed(0, 500)) {
		t.Errorf("restored %v at %+v, want %v", into.committed(0, 500), o, m.committed(0, 500))
	}
}

func FuzzSteps(f *testing.F) {
	f.Add(step{stepAbort, Marker{Transaction: txn(1, 2, 3), CoordinatorEpoch: 4}}.appendTo(step{op: stepBatch}.appendTo(nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		steps, err := decodeSteps(b)
		if err != nil {
			return
		}
		c, err := decodeCommand(command{kind: kindTransactions, steps: steps}.encode())
		if err != nil || !reflect.DeepEqual(c.steps, steps) || !bytes.HasSuffix(c.encode(), b) {
			t.Errorf("%x is %+v, and then %+v: %v", b, steps, c, err)
		}
	})
}

func TestRepeatedMarkerTakesNoOffset(t *testing.T) {
	r := newTransactor(t)
	if err := r.write(txn(1, 0, 1), "k", "v"); err != nil {
		t.Fatal(err)
	}
	first := r.end(txn(1, 0, 1), true)
	r.restart()
	if again := r.end(txn(1, 0, 1), true); first.base < 0 || again.base >= 0 || again.err != nil {
		t.Errorf("the marker: %+v; its repetition: %+v", first, again)
	}
}
