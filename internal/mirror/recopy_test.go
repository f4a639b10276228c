package mirror_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func (s *site) callRecopy(_ context.Context, req recopy.Request) (resp recopy.Response, _ error) {
	body, err := json.Marshal(req)
	text, refusal := []byte(s.request(http.MethodPost, "/mirrors/a/recopy", string(body))), httpapi.Error{}
	if s.must(nil, errors.Join(err, json.Unmarshal(text, &resp), json.Unmarshal(text, &refusal))); refusal.Text != "" {
		return resp, errors.New(refusal.Text)
	}
	return resp, nil
}

// recopy runs the command for a partition of topic a, until its outcome or error contains a text.
func (s *site) recopy(disk vfs.FS, partition int32, want string) (o recopy.Outcome) {
	s.t.Helper()
	d := recopy.Driver{Call: s.callRecopy, Connect: func(int) (*kgo.Client, error) { return s.Client(), nil }, Dir: "/saved", FS: disk, Note: func(string) {}}
	testwait.For(s.t, "the recopy", func() error {
		all, err := d.Run(s.t.Context(), recopy.Request{Topic: "a", Partition: &partition})
		if len(all) == 1 {
			o = *all[0]
		}
		return contains(fmt.Sprintf("%+v %v", o, err), want)
	})
	return o
}

// writeValues writes a batch for each word to a/0.
func (s *site) writeValues(words string) {
	s.t.Helper()
	client := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("a"))
	defer client.Close()
	for _, word := range strings.Fields(words) {
		s.must(client.ProduceSync(s.t.Context(), kgo.StringRecord(word)).First())
	}
}

// wantValues reads the beginning of a/0.
func (s *site) wantValues(words string) {
	s.t.Helper()
	client := s.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"a": {0: kgo.NewOffset().AtStart()}}), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	var got []string
	for len(got) < len(strings.Fields(words)) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	expect.That(got).Is(s.t, strings.Fields(words))
}

func savedValues(t *testing.T, disk *vfs.Mem, o recopy.Outcome) map[string][]string {
	disk.Crash(nil)
	values := map[string][]string{}
	for _, f := range o.Files {
		text, err := vfs.ReadFile(disk, f.Path, 1<<20)
		for line := range strings.Lines(string(text)) {
			var r struct{ Value string }
			expect.NoError(t, err, json.Unmarshal([]byte(line), &r))
			values[f.Kind] = append(values[f.Kind], r.Value)
		}
	}
	return values
}

// TestRecopyAfterAForcedPromotion repairs a tiered partition while one of its nodes is down, and then the
// mirror of that partition in a third cluster.
func TestRecopyAfterAForcedPromotion(t *testing.T) {
	t.Parallel()
	ctx, store, disk := t.Context(), t.TempDir(), vfs.NewMem()
	a := startSite(t, 3, func(cfg *node.Config) {
		cfg.ObjectStore, cfg.UpkeepInterval = objstore.Dir(vfs.OS, store), 200*time.Millisecond
	})
	b, third := startSite(t, 1, nil), startSite(t, 1, nil)
	testwait.For(t, "the store", func() error {
		_, err := a.admin.CreateTopic(ctx, 2, 3, map[string]*string{"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new("100")}, "a")
		return err
	})
	evicted := func(offset int64) []string {
		testwait.True(t, "the eviction", func() bool {
			starts, _ := a.admin.ListLocalLogStartOffsets(ctx, "a")
			return starts["a"][0].Offset >= offset
		})
		objects, _ := filepath.Glob(store + "/*/*/0/*.log")
		return objects
	}
	a.writeValues("both")
	a.write("a", 1, 0)
	b.mirror("a", a)
	third.mirror("a", a)
	b.status("a", `"copying":2`, `"copied":2`)
	b.post("a/promote", `{"force":true}`, "promoting")
	b.status("a", `"partition_states":{"promoted":2}`)
	b.writeValues("1 2 3 4 5 6 7 8")

	// The third cluster sees an open transaction, which the switch aborts.
	producer := a.Client(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("a"))
	expect.NoError(t, producer.BeginTransaction(), producer.ProduceSync(ctx, kgo.StringRecord("done")).FirstErr(), producer.EndTransaction(ctx, kgo.TryCommit),
		producer.BeginTransaction(), producer.ProduceSync(ctx, kgo.StringRecord("open")).FirstErr())
	a.writeValues("late")
	third.status("a", `"copied":6`)
	third.post("a/pause", "", "paused")
	third.status("a", `"paused":2`)
	a.must(nil, a.admin.CommitAllOffsets(ctx, "g", kadm.Offsets{"a": {0: {Topic: "a", At: 2}}}))
	expect.That((&drill{t: t, primary: a, standby: b}).run("", "<nil>").Halted).Is(t, 1)
	oldObjects := evicted(4)
	a.wantValues("both done late") // fills the cache

	backups := objstore.Dir(vfs.OS, t.TempDir())
	backUp := func() (notes string) {
		a.must(backup.Create(ctx, backups, a.Client(), backup.CreateOptions{NoGroups: true, Work: backup.Work{Note: func(s string) { notes += s }}}))
		return notes
	}
	backUp()

	a.recopy(disk, 1, "it has not halted")
	a.recopy(disk, 2, "does not copy")
	b.Stop(1)
	a.recopy(disk, 0, "the source cannot be read")
	b.Restart(1)
	disk.ArmCrash(3)
	a.recopy(disk, 0, "nothing was emptied")
	disk.Crash(nil)

	metadata, err := a.admin.Metadata(ctx, "a")
	a.must(metadata, err)
	a.asked = metadata.Topics["a"].Partitions[0].Leader%3 + 1
	down := a.asked%3 + 1
	a.Stop(down)
	done := a.recopy(disk, 0, "Emptied:true")
	expect.That(savedValues(t, disk, done)).Is(t, "map[aborted:[open] committed:[done late]]")
	a.status("a", `"copying":2`, `"copied":10`)
	if objects := evicted(7); len(oldObjects) == 0 || slices.ContainsFunc(oldObjects, func(o string) bool { return slices.Contains(objects, o) }) {
		t.Errorf("the store had %v, and has %v", oldObjects, objects)
	}
	a.wantValues("both 1 2 3 4 5 6 7 8")
	if offsets, err := a.admin.FetchOffsets(ctx, "g"); err != nil || offsets["a"][0].At > 1 {
		t.Errorf("the group skips records: %v, %v", offsets, err)
	}

	a.must(a.callRecopy(ctx, recopy.Request{Empty: []recopy.Target{done.Target}}))
	a.Restart(down)
	a.must(nil, contains(backUp(), "a/0 has changed"))
	a.Stop(down%3 + 1)
	b.writeValues("9")
	a.wantValues("both 1 2 3 4 5 6 7 8 9")
	a.Restart(down%3 + 1)
	a.recopy(disk, 0, "Refused: From:0 End:10 Recopies:1 Emptying:false} Emptied:false")

	third.post("a/resume", "", "resumed")
	third.status("a", `"copying":1`, `"halted":1`)
	third.must(nil, third.admin.CommitAllOffsets(ctx, "local", kadm.Offsets{"a": {0: {Topic: "a", At: 2}}}))
	member := third.Client(kgo.ConsumerGroup("local"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())
	member.PollFetches(ctx)
	third.must(nil, third.admin.CommitAllOffsets(ctx, "idle", kadm.Offsets{"a": {0: {Topic: "a", At: 3}}}))
	third.recopy(disk, 0, "group local reads it")
	member.Close()
	done = third.recopy(disk, 0, "Emptied:true")
	expect.That(savedValues(t, disk, done), done.Groups).Is(t, "map[committed:[both done late] undecided:[open]]", "[{idle 3} {local 2}]")
	third.wantValues("both 1 2 3 4 5 6 7 8 9")
}

// The former primary deletes a record that the new one has. Only if that is unexpired must it be copied again.
func TestFailbackKeepsWhatOnlyTheNewPrimaryRetains(t *testing.T) {
	t.Parallel()
	for setting, halted := range map[string]int{"retention.ms=-1": 1, "retention.ms=86400000": 1, "retention.ms=600000": 0, "retention.bytes=1": 0} {
		t.Run(setting, func(t *testing.T) {
			d, ctx := startDrill(t), t.Context()
			a, b := d.primary, d.standby
			trim := func(offset int64) {
				a.must(a.admin.DeleteRecords(ctx, kadm.Offsets{"a": {0: {Topic: "a", At: offset}}}))
			}
			trim(1)
			a.must(a.Client().ProduceSync(ctx, &kgo.Record{Topic: "a", Value: []byte("old"), Timestamp: time.Now().Add(-time.Hour)}).First())
			a.writeValues("new")
			testwait.True(t, "the copy", func() bool {
				starts, _ := b.admin.ListStartOffsets(ctx, "a")
				ends, _ := b.admin.ListEndOffsets(ctx, "a")
				return starts["a"][0].Offset == 1 && ends["a"][0].Offset == 3
			})
			b.post("a/promote", `{"force":true}`, "promoting")
			b.status("a", `"partition_states":{"promoted":1}`)
			name, value, _ := strings.Cut(setting, "=")
			b.must(b.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, "a"))
			trim(2)
			if expect.That(d.run("", "<nil>").Halted).Is(t, halted); halted > 0 {
				expect.That(len(a.recopy(vfs.NewMem(), 0, "Emptied:true").Files)).Is(t, 0)
				a.wantValues("old new")
			}
		})
	}
}

func TestRecopyLeavesGroupsToTheMirror(t *testing.T) {
	d, ctx := startDrill(t), t.Context()
	a, b := d.primary, d.standby
	b.status("a", `"copied":1`)
	b.post("a/promote", `{"force":true}`, "promoting")
	b.status("a", promoted(1))
	for _, s := range []*site{b, a} {
		s.write("a", 0, 1)
		s.must(nil, s.admin.CommitAllOffsets(ctx, "g", kadm.Offsets{"a": {0: {Topic: "a", At: 2}}}))
	}
	d.run("", "<nil>")
	b.must(b.admin.DeleteGroup(ctx, "g"))
	expect.That(a.recopy(vfs.NewMem(), 0, "Emptied:true").Groups).Is(t, "[{g 2}]")
	testwait.True(t, "the removal of the offset", func() bool {
		offsets, err := a.admin.FetchOffsets(ctx, "g")
		return err == nil && len(offsets) == 0
	})
}

func TestRecopyKeepsWhatTheSourceLosesMeanwhile(t *testing.T) {
	d := startDrill(t)
	a, b := d.primary, d.standby
	b.status("a", `"copied":1`)
	b.post("a/promote", `{"force":true}`, "promoting")
	b.status("a", promoted(1))
	b.write("a", 0, 1)
	a.write("a", 0, 1)
	d.run("", "<nil>")
	saving := false
	driver := recopy.Driver{Dir: "/saved", FS: vfs.NewMem(), Note: func(string) { saving = true }, Connect: func(int) (*kgo.Client, error) { return a.Client(), nil }}
	driver.Call = func(ctx context.Context, req recopy.Request) (recopy.Response, error) {
		resp, err := a.callRecopy(ctx, req)
		if saving && err == nil { // as after a recovery at the source
			resp.Partitions[0].From = 0
		}
		return resp, err
	}
	all, err := driver.Run(t.Context(), recopy.Request{})
	a.must(all, err)
	a.must(nil, contains(all[0].Refused, "lacks records from offset 0"))
	a.recopy(vfs.NewMem(), 0, "Recopies:1 Emptying:false} Emptied:true")
}
