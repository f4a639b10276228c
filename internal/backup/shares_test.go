package backup

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestShareGroupsInACutAndWithoutALeader(t *testing.T) {
	t.Parallel()
	ctx, c, place := t.Context(), start(t), tempPlace(t)
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("x"))
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	err := client.BeginTransaction()
	for p := range int32(3) {
		err = errors.Join(err, client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr())
	}
	if err = errors.Join(err, client.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		t.Fatal(err)
	}
	starts := kadm.Offsets{"t": {0: {At: 1}, 1: {At: 1}, 2: {At: 1}}}
	testwait.For(t, "the share group", func() error { return clientutil.SetShareOffsets(ctx, client, "q", starts) })
	backUp := func(wait time.Duration) Manifest {
		t.Helper()
		m, err := Create(ctx, place, c.Client(), CreateOptions{LeaderWait: wait})
		want := []Offset{{"t", 0, 1, ""}, {"t", 1, 1, ""}, {"t", 2, 1, ""}}
		if err != nil || m.Format != FormatShareGroups || len(m.Groups) != 1 || !m.Groups[0].Share || !reflect.DeepEqual(m.Groups[0].Offsets, want) {
			t.Fatalf("%+v, %v", m, err)
		}
		return m
	}
	if m := backUp(0); !m.isCut() {
		t.Errorf("%+v", m.Atomicity)
	}
	c.Stop(3)
	if m := backUp(500 * time.Millisecond); len(m.Missing) == 0 {
		t.Error("all partitions had a leader")
	}
}

func TestRecreatedTopicLosesItsStartOffsets(t *testing.T) {
	earlier := Manifest{Topics: []Topic{{Name: "a", ID: "1"}, {Name: "b", ID: "2"}}, Groups: []Group{
		{Group: "both", Share: true, Offsets: []Offset{{Topic: "a"}, {Topic: "b"}}},
		{Group: "one", Share: true, Offsets: []Offset{{Topic: "b"}}},
		{Group: "consumers", Offsets: []Offset{{Topic: "a"}}},
	}}
	m := Manifest{Topics: []Topic{{Name: "a", ID: "1"}, {Name: "b", ID: "3"}}}
	if m.keepShareGroups(&earlier); !reflect.DeepEqual(m.Groups, []Group{{Group: "both", Share: true, Offsets: []Offset{{Topic: "a"}}}}) {
		t.Errorf("%+v", m.Groups)
	}
}
