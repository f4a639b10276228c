package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/pkg/node"
)

// afterPlan is a Place that calls back when a plan is stored, before any partition is read.
type afterPlan struct {
	Place
	then func(Manifest) error
}

func (p afterPlan) Put(ctx context.Context, name string, data []byte) error {
	if err := p.Place.Put(ctx, name, data); err != nil || !strings.Contains(name, "/plan-") {
		return err
	}
	m, err := DecodeManifest(data)
	if err != nil {
		return err
	}
	return p.then(m)
}

func tempPlace(t *testing.T) Place {
	place, err := Open(t.TempDir(), S3Options{})
	if err != nil {
		t.Fatal(err)
	}
	return place
}

// loseHold ends a plan's hold as a restart would, and waits until compaction has passed the cut.
func loseHold(t *testing.T, client *kgo.Client, m Manifest) {
	c := creator{src: newSource(client)}
	testetcd.Eventually(t, "a compaction", func() bool {
		led, _ := c.src.holdCompactionEverywhere(t.Context(), compactionHold(m.ID, 0, partitionIDs(m.Topics[:1])))
		return led[m.Topics[0].partitionID(0)].Compactions > m.Topics[0].Partitions[0].Compactions
	})
}

// TestTransactionsAreAtomic backs a bank up while it works and its accounts are compacted.
func TestTransactionsAreAtomic(t *testing.T) {
	t.Parallel()
	from, into := start(t), testcluster.Start(t, 1, nil)
	client, target, place := from.Client(), into.Client(), tempPlace(t)
	b := openBank(t, from)
	b.await(t, 10)
	var atomic []Manifest
	backUp := func(then func(Manifest) error) Manifest {
		t.Helper()
		m, err := Create(t.Context(), afterPlan{place, then}, client, CreateOptions{LeaderWait: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		if t.Logf("%+v", *m.Atomicity); m.Format != FormatTransactions {
			t.Errorf("a backup with transactions has format %d", m.Format)
		}
		return m
	}
	for range 2 { // the second is an increment
		atomic = append(atomic, backUp(func(Manifest) error {
			b.await(t, 16)
			return nil
		}))
	}

	var plan Manifest
	for _, lose := range []bool{false, true} {
		_, err := Create(t.Context(), afterPlan{place, func(m Manifest) error { plan = m; return errInterrupted }}, client, CreateOptions{LeaderWait: time.Minute})
		if !errors.Is(err, errInterrupted) {
			t.Fatal(err)
		}
		if b.await(t, 5); lose {
			loseHold(t, client, plan)
		}
		m := backUp(func(Manifest) error { return nil })
		if atomic = append(atomic, m); lose && m.ID == plan.ID {
			t.Error("a backup was resumed after compaction had passed it")
		}
	}

	spoiled := backUp(func(m Manifest) error {
		if m.isCut() {
			loseHold(t, client, m)
		}
		return nil
	})
	b.stop()

	restore := func(m Manifest, suffix string, call Caller, topics ...string) (Restored, error) {
		opts := RestoreOptions{Topics: topics, ReplicationFactor: 1, Rename: make(map[string]string)}
		for _, topic := range m.Topics {
			if len(topics) == 0 || slices.Contains(topics, topic.Name) {
				opts.Rename[topic.Name] = topic.Name + suffix
			}
		}
		return Restore(t.Context(), place, m, target, call, opts)
	}
	for i, m := range atomic {
		suffix := fmt.Sprint(".", i)
		if done, err := restore(m, suffix, caller(into)); err != nil || done.NotAtomic != "" || !m.Atomicity.Atomic {
			t.Fatalf("backup %d: %+v, %v", i, done, err)
		}
		audit(t, target, suffix)
	}

	unjudged := atomic[0]
	unjudged.Atomicity = nil
	for i, c := range []struct {
		m      Manifest
		topics []string
		says   string
	}{
		{spoiled, []string{"ledger"}, "compaction has passed"},
		{atomic[0], []string{"ledger"}, "are not restored: accounts"},
		{atomic[0], []string{"accounts", "ledger"}, "group offsets"},
		{unjudged, nil, "does not know transactions"},
	} {
		if done, err := restore(c.m, fmt.Sprint("-", i), caller(into), c.topics...); err != nil || !strings.Contains(done.NotAtomic, c.says) {
			t.Errorf("%q, %v; want %q", done.NotAtomic, err, c.says)
		}
	}

	atLevel3 := func(ctx context.Context, method, addr, path, contentType string, body []byte) (int, []byte, error) {
		if method != http.MethodGet {
			t.Errorf("%s %s in a cluster that cannot take the backup", method, path)
		}
		if path == "/level" {
			return http.StatusOK, []byte(`{"level":3}`), nil
		}
		return caller(into)(ctx, method, addr, path, contentType, body)
	}
	if _, err := restore(atomic[0], "-old", atLevel3); err == nil || !strings.Contains(err.Error(), "cluster level --raise") {
		t.Errorf("below the level: %v", err)
	}
}

// withoutHolds is a server that ignores tagged fields, as Kafka does.
type withoutHolds struct{ kmsg.Requestor }

func (s withoutHolds) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListTransactionsRequest); ok {
		list.UnknownTags = kmsg.Tags{}
	}
	return s.Requestor.Request(ctx, req)
}

// TestTransactionAcrossBackups follows one transaction, in steps on a single node.
func TestTransactionAcrossBackups(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.UpkeepInterval = 50 * time.Millisecond })
	client, producer, place := c.Client(), c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute)), tempPlace(t)
	for topic, policy := range map[string]string{"t": "delete", "table": "compact", "plain": "delete"} {
		if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": &policy}, topic); err != nil {
			t.Fatal(err)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	begin := func() error {
		return errors.Join(producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	}
	none, err := Create(ctx, place, client, CreateOptions{})
	if must(err); none.Format != Format || *none.Atomicity != (Atomicity{Atomic: true}) {
		t.Errorf("without transactions: format %d, %+v", none.Format, none.Atomicity)
	}
	open, err := Create(ctx, afterPlan{place, func(m Manifest) error {
		if m.isCut() {
			return nil
		}
		return begin() // the cluster's first
	}}, client, CreateOptions{})
	if must(err); !open.isCut() {
		t.Errorf("with the first transaction: %+v", open.Atomicity)
	}
	must(producer.EndTransaction(ctx, kgo.TryCommit))
	committed, err := Create(ctx, place, client, CreateOptions{})
	must(err)
	for want, m := range []Manifest{open, committed} {
		name := fmt.Sprint("t", want)
		for range 2 { // the marker after the backup's end does not confuse a repetition
			_, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Topics: []string{"t"}, Rename: map[string]string{"t": name}})
			must(err)
		}
		if got := readDecided(t, client, name, 1); len(got) != want {
			t.Errorf("%s has %d committed records", name, len(got))
		}
	}

	// A cut does not count if its hold ends early and a commit gets through.
	must(begin())
	src := newSource(client)
	var token string
	src.broker = func(node int32) kmsg.Requestor { return holdSpy{client.Broker(int(node)), &token} }
	_, err = src.withoutCommits(ctx, time.Minute, func(context.Context) error {
		_, err := src.holdCommits(ctx, []int32{1}, txn.Hold{Token: token})
		must(errors.Join(err, producer.EndTransaction(ctx, kgo.TryCommit)))
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "committed meanwhile") {
		t.Errorf("a disturbed cut: %v", err)
	}

	src.broker = func(node int32) kmsg.Requestor { return withoutHolds{client.Broker(int(node))} }
	for topic, want := range map[string]string{"t": errNoHolds.Error(), "table": errNoHolds.Error(), "plain": ""} {
		maker := creator{place: tempPlace(t), src: src, opts: CreateOptions{Topics: []string{topic}, ObjectBytes: MinObjectBytes, LeaderWait: patience, Now: time.Now}}
		maker.opts.begin()
		if m, err := maker.create(ctx); err != nil || m.NotAtomic() != want || (m.Format == Format) != (want == "") {
			t.Errorf("%s from a server without holds: format %d, %+v, %v", topic, m.Format, m.Atomicity, err)
		}
	}
}

// holdSpy notes the token of the last hold.
type holdSpy struct {
	kmsg.Requestor
	token *string
}

func (s holdSpy) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListTransactionsRequest); ok {
		h, _ := txn.HoldOf(list)
		*s.token = h.Token
	}
	return s.Requestor.Request(ctx, req)
}
