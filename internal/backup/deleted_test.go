package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// afterResponse is a client hook that runs before the caller sees the response to a kind of request.
type afterResponse struct {
	key  kmsg.Key
	then func()
}

func (h afterResponse) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == h.key.Int16() {
		h.then()
	}
}

func TestTopicsChangeDuringBackup(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	adm := kadm.NewClient(c.Client())
	fill := func(topic string) {
		noError(t, c.Client().ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: topic, At: 1})
		noError(t, kadm.NewClient(c.Client()).CommitAllOffsets(ctx, topic, offsets))
	}
	check := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	fill("kept")
	for _, phase := range []struct {
		name  string
		after kmsg.Key
		cut   bool
	}{
		{"groups", kmsg.ListGroups, false},
		{"ranges", kmsg.ListOffsets, false},
		{"copy", kmsg.DescribeProducers, false},
		{"cut", kmsg.ListTransactions, true},
		{"after-cut", kmsg.DescribeProducers, true},
	} {
		if phase.cut {
			_, _, err := c.Client(kgo.TransactionalID("p")).ProducerID(ctx)
			noError(t, err)
		}
		gone, again, grown := phase.name+"-gone", phase.name+"-again", phase.name+"-grown"
		for _, topic := range []string{gone, again, grown} {
			fill(topic)
		}
		client := c.Client(kgo.WithHooks(afterResponse{phase.after, sync.OnceFunc(func() {
			check(adm.DeleteGroup(ctx, gone))
			check(adm.DeleteTopic(ctx, gone))
			check(adm.DeleteTopic(ctx, again))
			check(adm.CreateTopic(ctx, 1, 1, nil, again))
			check(adm.UpdatePartitions(ctx, 2, grown))
		})}))
		place := tempPlace(t)
		_, err := Create(ctx, place, client, CreateOptions{Topics: []string{"kept", gone, again, grown}, LeaderWait: time.Minute})
		noError(t, err)
		m := verifyAll(t, place)[0]
		deleted, ends := []string{again, gone}, []int64(nil)
		if phase.name == "cut" { // which lists the topics anew, and finds the empty successor
			deleted, ends = []string{gone}, []int64{0}
		}
		if !slices.Equal(m.Deleted, deleted) || !slices.Equal(endsOf(m, again), ends) || len(m.Topics) != 4-len(deleted) ||
			len(m.Groups) != 2 || len(m.Missing) > 0 || m.isCut() != phase.cut || !slices.Equal(endsOf(m, "kept"), []int64{1}) {
			t.Errorf("%s: %+v, %+v", phase.name, m, m.Atomicity)
		}
	}
}

// losingPlace loses the first data object that it is given.
type losingPlace struct {
	Place
	lost bool
}

func (p *losingPlace) Put(ctx context.Context, name string, data []byte) error {
	if parseFile(name, 0).kind == dataFile && !p.lost {
		p.lost = true
		return nil
	}
	return p.Place.Put(ctx, name, data)
}

func TestFilesRemovedDuringBackup(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	client := testcluster.Start(t, 1, nil).Client()
	noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	now := time.Now()
	opts := CreateOptions{Now: func() time.Time { now = now.Add(time.Second); return now }}
	place := &losingPlace{Place: tempPlace(t)}
	_, err := Create(ctx, place, client, opts)
	noError(t, err)
	verifyAll(t, place)

	// A prune between an interruption and the resumption does no harm.
	if _, err := Create(ctx, afterPlan{place, func(Manifest) error { return errInterrupted }}, client, opts); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	done, err := Prune(ctx, place, PruneOptions{Now: now})
	noError(t, err)
	m, err := Create(ctx, place, client, opts)
	if noError(t, err); len(verifyAll(t, place)) != 2 || len(done.Backups) != 3 || m.ID != done.Backups[2].ID {
		t.Errorf("backup %s after %+v", m.ID, done)
	}
}
