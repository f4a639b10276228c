package backup

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func trimTo(t *testing.T, client *kgo.Client, topic string, offset int64) error {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset})
	_, err := kadm.NewClient(client).DeleteRecords(t.Context(), offsets)
	return err
}

// produceBatches writes batches of one record.
func produceBatches(t *testing.T, client *kgo.Client, topic string, n, bytes int) {
	for range n {
		noError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, bytes)}).FirstErr())
	}
}

// ticking returns a clock that gives each backup its own id.
func ticking() func() time.Time {
	now := time.Now()
	return func() time.Time { now = now.Add(time.Second); return now }
}

func TestOvertakenBackup(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testcluster.Start(t, 1, nil)
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i, tc := range []struct {
		increment   bool
		when        string // the trim happens before the first write of such a name
		trim        int64
		first, next int64
	}{
		{false, "/plan-", 2, 0, 2},
		{false, "/plan-", 7, 0, 7},
		{false, "data/", 3, 0, 0},
		{false, "data/", 6, 4, 6}, // one fetch has four batches
		{false, "data/", 7, 4, 7},
		{true, "/plan-", 5, 0, 0},
	} {
		topic, place := fmt.Sprint("t", i), tempPlace(t)
		opts := CreateOptions{Topics: []string{topic}, NoGroups: true, ObjectBytes: MinObjectBytes, Now: ticking()}
		produceBatches(t, client, topic, 7, 900_000)
		if tc.increment {
			expect.That(Create(ctx, place, client, opts)).Is(t, expect.Any, nil)
		}
		made, err := Create(ctx, once(place, "put", tc.when, func() error { return trimTo(t, client, topic, tc.trim) }), client, opts)
		noError(t, err)
		var want []Gap
		if tc.next > 0 {
			want = []Gap{{topic, 0, tc.first, tc.next}}
		}
		m, err := Find(ctx, place, "")
		expect.That(made.Gaps, m.Gaps, m.Whole(), err).Is(t, want, want, want == nil, nil)
		done, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{topic: topic + "-copy"}})
		expect.That(done.Gaps, done.Whole, err).Is(t, want, want == nil, nil)
		got := read(t, client, topic+"-copy", nil)[0]
		expect.That(got.records, got.end).Is(t, 7-(tc.next-tc.first), 7)

		// An older release would have written the manifest without the field.
		all, err := List(ctx, place)
		expect.NoError(t, err, place.Delete(ctx, all[len(all)-1].name))
		m.Gaps = nil
		expect.That(putDocument(ctx, place, manifestName(m.ID), m)).Is(t, expect.Any, nil)
		m, err = Find(ctx, place, "")
		expect.That(m.Gaps, err).Is(t, want, nil)

		m, err = Create(ctx, place, client, opts)
		expect.That(m.Whole(), m.Topics[0].Partitions[0].Batches, err).Is(t, true, 7-tc.trim, nil)
		verifyAll(t, place)
	}
}

func TestWhatStaysBeforeAGap(t *testing.T) {
	plain, transactional := encoded(0, 5, 1), encoded(0, 5, 1)
	binary.BigEndian.PutUint16(transactional[21:], 0x10)
	// after copies a batch, sees the log start rise, and copies the batch of five that holds it.
	after := func(first []byte, compacted bool, starts ...int64) (start, batches int64, gaps []Gap) {
		c := creator{place: tempPlace(t), findings: new(findings), opts: CreateOptions{ObjectBytes: MinObjectBytes}}
		c.opts.begin()
		w := partWriter{creator: &c, topic: Topic{Name: "t", ID: prunedTopic}, part: Part{End: 99, Compacted: compacted}}
		noError(t, w.take(t.Context(), first))
		for _, start := range starts {
			noError(t, w.startRose(t.Context(), start))
		}
		expect.NoError(t, w.take(t.Context(), encoded(w.next/5*5, 5, 1)), w.flush(t.Context()))
		return w.part.Start, w.part.totals().Batches, w.part.Gaps
	}
	expect.That(after(plain, false, 10, 20)).Is(t, 0, 2, []Gap{{"t", 0, 5, 20}})
	expect.That(after(plain, false, 12)).Is(t, 0, 2, []Gap{{"t", 0, 5, 10}})
	expect.That(after(plain, false, 7)).Is(t, 0, 2, []Gap{})
	expect.That(after(plain, true, 12)).Is(t, 12, 1, []Gap{})
	expect.That(after(sealed(transactional), false, 10)).Is(t, 10, 1, []Gap{})
}

func TestGapsOfOlderReleases(t *testing.T) {
	ctx, place := t.Context(), tempPlace(t)
	storeBackup(t, place, 1, 0, 2, true)
	storeBackup(t, place, 2, 5, 5, true, func(plan *Manifest) { plan.Topics[0].Partitions[0].Start = 1 })
	expect.That(Prune(ctx, place, keepOne)).Is(t, expect.Any, nil)
	all := verifyAll(t, place)
	expect.That(len(all), all[0].Whole(), all[len(all)-1].Gaps).Is(t, 2, true, []Gap{{"t", 0, 1, 5}})

	for _, id := range []string{all[0].ID, all[1].ID} {
		unreadable := refusing(place, "get", planName(id), context.DeadlineExceeded)
		m, err := Find(ctx, unreadable, id)
		expect.That(m.Whole(), m.Partial(), m.GapsUnknown != "", err).Is(t, false, false, true, nil)
		done, err := Prune(ctx, unreadable, keepOne)
		expect.That(done.Files, err).Is(t, 0, nil)
	}
}

func TestPruneCountsWholeBackups(t *testing.T) {
	// Whole, partial or unknown, oldest first.
	for history, want := range map[string]string{"wwwpppp": "-ww--pp", "pppp": "--pp", "wpww": "--ww", "wwpw": "-wpw", "wuuu": "w-uu", "uuupp": "-uupp"} {
		var all []Manifest
		for _, kind := range history {
			m := map[rune]Manifest{'p': {Gaps: []Gap{{}}}, 'u': {GapsUnknown: "why"}}[kind]
			m.Completed = day(1)
			all = append(all, m)
		}
		got := []byte(history)
		for i, d := range (PruneOptions{KeepLast: 2}).decide(all) {
			if !d.Keep {
				got[i] = '-'
			}
		}
		expect.That(string(got)).Is(t, want)
	}
	whole, partial := Manifest{Completed: day(1)}, Manifest{Completed: day(1), Gaps: []Gap{{}}}
	for _, twice := range [][]Manifest{{whole, partial}, {partial, whole}} {
		merged := onePerID(twice)
		expect.That(len(merged), merged[0].Whole(), merged[0].Partial()).Is(t, 1, false, false)
	}
}

func TestOutdatedPlanIsReplaced(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), testcluster.Start(t, 1, nil).Client()
	for i, tc := range []struct {
		later            time.Duration
		trim, start, end int64
		before, says     string
	}{
		{time.Hour, 0, 0, 3, "/manifest-", "is resumed"},
		{time.Hour, 1, 0, 3, "/manifest-", "is resumed"},
		{time.Hour, 3, 3, 4, "/parts/", "starts at offset 3 now"},
		{24 * time.Hour, 0, 0, 4, "/manifest-", "more than 12h ago"},
	} {
		topic, place, now, said := fmt.Sprint("t", i), tempPlace(t), time.Now(), ""
		opts := CreateOptions{Topics: []string{topic}, NoGroups: true, Now: func() time.Time { return now }, Work: Work{Note: func(s string) { said += s }}}
		produceBatches(t, client, topic, 3, 1)
		expect.That(Create(ctx, refusing(place, "put", tc.before, errInterrupted), client, opts)).Is(t, expect.Any, errInterrupted)
		produceBatches(t, client, topic, 1, 1)
		noError(t, trimTo(t, client, topic, tc.trim))
		now = now.Add(tc.later)
		if tc.before == "/manifest-" { // a finished part spares the download of its objects
			place = refusing(place, "get", "data/", errInterrupted)
		}
		m, err := Create(ctx, place, client, opts)
		noError(t, err)
		p := m.Topics[0].Partitions[0]
		expect.That(m.Whole(), p.Start, p.End, p.Objects, strings.Contains(said, tc.says)).Is(t, true, tc.start, tc.end, min(tc.end-2, tc.end-tc.start), true)
	}
}

func TestBackupAfterAddedPartitions(t *testing.T) {
	t.Parallel()
	ctx, client, place := t.Context(), testcluster.Start(t, 1, nil).Client(), tempPlace(t)
	opts := CreateOptions{LeaderWait: time.Minute}
	produceBatches(t, client, "t", 1, 1)
	expect.That(Create(ctx, place, client, opts)).Is(t, expect.Any, nil)
	expect.That(kadm.NewClient(client).CreatePartitions(ctx, 1, "t")).Is(t, expect.Any, nil)
	m, err := Create(ctx, place, client, opts)
	noError(t, err)
	expect.That(m.Whole(), len(m.Topics[0].Partitions)).Is(t, true, 2)
}

func TestRepeatedlyInterruptedBackupEnds(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), testcluster.Start(t, 1, nil).Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	expect.That(kadm.NewClient(client).CreateTopic(ctx, 3, 1, map[string]*string{"cleanup.policy": kadm.StringPtr("compact")}, "state")).Is(t, expect.Any, nil)
	for i := range int32(3) {
		noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "state", Partition: i, Key: []byte("k"), Value: []byte("v")}).FirstErr())
	}
	for i, tc := range []struct {
		pause time.Duration
		plans int
		err   error
	}{
		{time.Minute, 2, nil},
		{24 * time.Hour, 3, errInterrupted}, // a current backup has begun after the old one
	} {
		topic, place, now := fmt.Sprint("log", i), tempPlace(t), time.Now()
		opts := CreateOptions{Topics: []string{"state", topic}, NoGroups: true, Now: func() time.Time { return now }, Work: Work{Concurrency: 1}}
		var failed error
		for run := range int64(3) { // each finishes two of the four parts
			produceBatches(t, client, topic, 1, 1)
			_, failed = Create(ctx, hooked{place, "put", "/parts/", fails(2)}, client, opts)
			noError(t, trimTo(t, client, topic, run+1))
			now = now.Add(tc.pause)
		}
		all, err := List(ctx, place)
		complete := verifyAll(t, place)
		expect.That(failed, len(all), len(complete), err).Is(t, tc.err, tc.plans, 1, nil)
		expect.That(complete[0].Gaps).Is(t, []Gap{{topic, 0, 1, 2}})
	}
}

func TestPruneKeepsTheLastCopy(t *testing.T) {
	// Each word is a backup, oldest first, with a gap in a third topic. Each letter is a topic: it has
	// records, is empty, is partly or wholly in a gap, or is missing, left out, deleted or absent.
	for history, want := range map[string]string{
		"rr rr lr lr": "-k-k",
		"rr rr mr mr": "-k-k",
		"rr pr gg gg": "-k-k",
		"rr rr dr":    "-kk",
		"rl rl lr":    "-kk",
		"rm rm mr":    "-kk",
		"rr rg gr gg": "-kkk",
		"rr ar lr":    "kkk",
		"rr mr rm":    "kkk",
		"rr pp pp":    "--k",
		"rr gg ea":    "--k",
		"gg gg gg":    "--k",
	} {
		var all []Manifest
		for word := range strings.FieldsSeq(history) {
			m := Manifest{Completed: day(1), Gaps: []Gap{{Topic: "busy"}}}
			for i, kind := range word {
				name := fmt.Sprint("t", i)
				switch kind {
				case 'p', 'g':
					m.Gaps = append(m.Gaps, Gap{Topic: name})
				case 'm':
					m.Missing = append(m.Missing, Missing{Topic: name})
				case 'l':
					m.LeftOut = append(m.LeftOut, name)
				case 'd':
					m.Deleted = append(m.Deleted, name)
				}
				if batches, has := map[rune]int64{'r': 2, 'p': 1, 'e': 0, 'g': 0, 'm': 0}[kind]; has {
					m.Topics = append(m.Topics, Topic{Name: name, Partitions: []Partition{{Batches: batches}}})
				}
			}
			all = append(all, m)
		}
		got := ""
		for _, d := range keepOne.decide(all) {
			got += map[bool]string{true: "k", false: "-"}[d.Keep]
		}
		expect.That(history, got).Is(t, history, want)
	}
}
