package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestConsumeWithoutLastRecord: consume ends where a partition does, though compaction
// has removed its last record.
func TestConsumeWithoutLastRecord(t *testing.T) {
	clitest.ClearEnv(t)
	c, client := testcluster.StartCompacted(t)
	for _, tc := range []struct{ flags, want string }{
		{"--partition 0", "1\n"},
		{"--partition 1", "3\n"},
		{"--partition 0 --offset 1", ""},
		{"--partition 0 --until 2", "1\n"},
	} {
		out, errs, code := typed(t.Context(), "consume table --brokers "+c.Brokers()[0]+" "+tc.flags)
		if code != 0 || out != tc.want {
			t.Errorf("%s: exit code %d, got %q, want %q; %s", tc.flags, code, out, tc.want, errs)
		}
	}

	// So it is while others write to another partition, and for bench consume.
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var writer sync.WaitGroup
	defer writer.Wait()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	writer.Go(func() {
		for writing.Err() == nil {
			r := &kgo.Record{Topic: "table", Partition: 1, Key: []byte("c"), Value: []byte("3")}
			if err := client.ProduceSync(writing, r).FirstErr(); err != nil && writing.Err() == nil {
				t.Error(err)
				return
			}
		}
	})
	if out, errs, code := typed(ctx, "consume table --brokers "+c.Brokers()[0]); code != 0 || !strings.Contains(out, "1\n") || ctx.Err() != nil {
		t.Errorf("beside a writer: exit code %d, %v, got %.100q; %s", code, ctx.Err(), out, errs)
	}
	ctx, cancel = context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if out, errs, code := typed(ctx, "bench consume table --duration 1h --brokers "+c.Brokers()[0]); code != 0 || ctx.Err() != nil {
		t.Errorf("bench: exit code %d, %v, got %s; %s", code, ctx.Err(), out, errs)
	}
}

func TestConsumeFollowsUntilTime(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	client := c.Client(kgo.DefaultProduceTopic("t"))
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("early")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	consume := func(until time.Time) {
		t.Helper()
		out, errs, code := typed(ctx, fmt.Sprintf("consume t --follow --until @%d --brokers %s", until.UnixMilli(), c.Brokers()[0]))
		if code != 0 || out != "early\n" || ctx.Err() != nil {
			t.Fatalf("exit code %d, %v, got %q; %s", code, ctx.Err(), out, errs)
		}
	}
	soon := time.Now().Add(2 * time.Second).Truncate(time.Millisecond)
	if consume(soon); time.Now().Before(soon) {
		t.Error("consume ended before --until")
	}

	// A record that is late enough ends the wait, whether it comes before or after the start.
	late := time.Now().Add(30 * time.Minute)
	produce := time.AfterFunc(300*time.Millisecond, func() {
		client.Produce(ctx, &kgo.Record{Value: []byte("late"), Timestamp: late}, nil)
	})
	defer produce.Stop()
	consume(late)
	consume(late)
}

func TestMemberEndsSoonWithoutTheCluster(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	adm := kadm.NewClient(c.Client())
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var members sync.WaitGroup
	for _, flag := range []string{"--group g", "--share-group q"} {
		members.Go(func() { typed(ctx, "consume t "+flag+" --brokers "+c.Brokers()[0]) })
	}
	testwait.True(t, "both members", func() bool {
		groups, _ := adm.ListGroups(t.Context(), "Stable")
		return len(groups) == 2
	})
	c.Stop(1)
	interrupt()
	began := time.Now()
	members.Wait()
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("the commands ended after %v", took)
	}
}
