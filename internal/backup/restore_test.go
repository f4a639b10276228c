package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// TestRestoreOverDeleted: a topic that was backed up and has lost records since is not
// taken for one that was restored; one that was restored and has lost them is.
func TestRestoreOverDeleted(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client()
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopic(ctx, 1, -1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	place, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	trim := func(topic string, at int64) {
		t.Helper()
		offsets := make(kadm.Offsets)
		offsets.Add(kadm.Offset{Topic: topic, At: at})
		if done, err := adm.DeleteRecords(ctx, offsets); err != nil || done.Error() != nil {
			t.Fatal(err, done.Error())
		}
	}
	notes := ""
	restore := func(into string, named ...string) error {
		done, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Topics: named, Rename: map[string]string{"orders": into},
			Work: Work{Note: func(s string) { notes += s }}})
		for _, topic := range done.Topics {
			if topic.Kept != (topic.As == topic.Topic) {
				t.Errorf("restored into %s: %+v", into, topic)
			}
		}
		return err
	}
	if err := restore("orders"); err != nil || !strings.Contains(notes, "keep their newer records: orders;") {
		t.Errorf("nothing was deleted: %v, %q", err, notes)
	}
	for _, at := range []int64{4, 10} {
		trim("orders", at)
		deleted := fmt.Sprintf("from offset 0 to %d", at-1)
		if err := restore("orders", "orders"); err == nil || !strings.Contains(err.Error(), deleted) {
			t.Errorf("the records below %d were deleted: %v", at, err)
		}
		if err := restore("orders"); err != nil || !strings.Contains(notes, deleted) { // among all topics it keeps none from being restored
			t.Errorf("the records below %d were deleted: %v, %q", at, err, notes)
		}
		if err := restore("again"); err != nil {
			t.Errorf("under another name: %v", err)
		}
		if at == 4 {
			if got := read(t, client, "again", nil)[0]; got.start != 0 || got.records != 10 {
				t.Errorf("%d records from %d on were restored", got.records, got.start)
			}
		}
		trim("again", at)
	}
	if err := restore("again"); err != nil {
		t.Errorf("what was restored has gone since: %v", err)
	}
}

func TestRestoreLocksADirectoryOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	ctx, c, place := t.Context(), testcluster.Start(t, 1, nil), tempPlace(t)
	client, locks := c.Client(), 0
	produceBatches(t, client, "t", 1, 1)
	m, err := Create(ctx, place, client, CreateOptions{})
	noError(t, errors.Join(err, os.RemoveAll(filepath.Join(place.String(), locksPrefix))))
	reading := once(place, "get", "data/", func() error { locks = countFiles(t, place, locksPrefix); return nil })
	if _, err := Restore(ctx, reading, m, client, caller(c), RestoreOptions{Rename: map[string]string{"t": "u"}}); err != nil || locks != 1 {
		t.Errorf("%d locks, %v", locks, err)
	}
}

// TestRestoreOfAnotherBackup: a restore that was interrupted goes on with its own backup
// alone, and says so.
func TestRestoreOfAnotherBackup(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	inner, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	place := &watched{Place: inner}
	var made [2]Manifest
	for i := range made {
		if made[i], err = Create(ctx, place, client, CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	restore := func(m Manifest) error {
		_, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{"orders": "again"}})
		return err
	}
	place.setFail(fails(3)) // after the check for losses, when the partition is closed
	if err := restore(made[0]); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	place.setFail(nil)
	if err := restore(made[1]); err == nil || !strings.Contains(err.Error(), "another backup than "+made[1].ID) {
		t.Errorf("the newer backup: %v", err)
	}
	if err := restore(made[0]); err != nil {
		t.Errorf("the same backup: %v", err)
	}
}

// TestRestoreWithoutANode: a restore that does not reach all nodes makes no topics, which
// would be backed up empty.
func TestRestoreWithoutANode(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	place, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	patient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	call := func(ctx context.Context, method, addr, path, contentType string, body []byte) (int, []byte, error) {
		if path == "/producer-ids/floor" {
			giveUp()
			return 0, nil, errors.New("the node is down")
		}
		return caller(c)(ctx, method, addr, path, contentType, body)
	}
	if _, err := Restore(patient, place, m, client, call, RestoreOptions{Rename: map[string]string{"orders": "again"}}); err == nil {
		t.Error("it was restored")
	}
	if topics, err := kadm.NewClient(client).ListTopics(ctx); err != nil || topics.Has("again") {
		t.Errorf("%v, %v", topics.Names(), err)
	}
}

// TestRestoreOfLostEnd: compaction may remove a partition's last records while it is
// backed up. Readers of what is restored get to its end all the same.
func TestRestoreOfLostEnd(t *testing.T) {
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 2, -1, nil, "table"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "table", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	place, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.Topics[0].Partitions { // one with a record at 0, and one with none
		part, err := readSummed(ctx, place, m.ID, m.Topics[0], int32(i))
		if err != nil {
			t.Fatal(err)
		}
		part.End = 5
		p := part.totals()
		if p.Part, err = putDocument(ctx, place, partName(m.ID, part.TopicID, part.Partition), part); err != nil {
			t.Fatal(err)
		}
		m.Topics[0].Partitions[i] = p
	}
	if _, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{"table": "again"}}); err != nil {
		t.Fatal(err)
	}
	for next := map[int32]int64{0: 1, 1: 0}; next[0] < 5 || next[1] < 5; {
		before := maps.Clone(next)
		if clientutil.Skip(ctx, client, "again", next, false); maps.Equal(next, before) {
			t.Fatalf("consumers wait at %v, and the partitions end at 5", next)
		}
	}
	records := raftsmanv1connect.NewRecordServiceClient(http.DefaultClient, "http://"+c.Member(1).Node.HTTPAddr())
	stream, err := records.Consume(ctx, connect.NewRequest(&v1.ConsumeRequest{Topic: "again", UntilEnd: true}))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	got := 0
	for stream.Receive() {
		got += len(stream.Msg().Records)
	}
	if err := stream.Err(); err != nil || got != 1 {
		t.Errorf("%d records, %v", got, err)
	}
}
