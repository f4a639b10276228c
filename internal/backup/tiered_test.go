package backup

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// startTiered starts nodes with a store, on disks of a size, or of any size for 0.
func startTiered(t *testing.T, nodes int, diskBytes int64) (*testcluster.Cluster, *faulty.Store) {
	store := faulty.Wrap(objstore.Dir(vfs.OS, t.TempDir()))
	return testcluster.Start(t, nodes, func(cfg *node.Config) {
		cfg.ObjectStore, cfg.UpkeepInterval = store, 50*time.Millisecond
		if diskBytes > 0 {
			disk := vfs.NewMem()
			disk.SetCapacity(diskBytes)
			cfg.FS, cfg.MinFreeDisk, cfg.WAL = disk, diskBytes/4, node.WAL{FileSize: 2 << 20, SizeLimit: 16 << 20}
		}
	}), store
}

// writeBatches appends batches of one record to the topic "history".
func writeBatches(t *testing.T, client *kgo.Client, n, bytes int) {
	t.Helper()
	for range n {
		value := make([]byte, bytes)
		rand.Read(value)
		noError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "history", Value: value}).FirstErr())
	}
}

func awaitLocalStart(t *testing.T, client *kgo.Client, topic string, least int64) {
	t.Helper()
	testwait.True(t, fmt.Sprint("the local start to reach ", least), func() bool {
		start, err := newSource(client).listOffset(t.Context(), topic, 0, listEarliestLocal)
		return err == nil && start >= least
	})
}

// notebook collects the notes of a backup or restore.
type notebook struct {
	mu   sync.Mutex
	text string
}

func (n *notebook) add(note string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.text += note + "\n"
}

func TestBackupOfBothTiers(t *testing.T) {
	t.Parallel()
	c, store := startTiered(t, 1, 0)
	ctx, client, place := t.Context(), c.Client(), tempPlace(t)
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new("16384"),
	}, "history")
	noError(t, err)
	var m Manifest
	var notes notebook
	// Each backup begins in a segment that nobody has read from the store.
	for round := range int64(2) {
		const records, recordBytes = 3, 10_000
		writeBatches(t, client, records, recordBytes)
		awaitLocalStart(t, client, "history", (round+1)*records-1)
		store.Set(faulty.Faults{Ops: faulty.Read, Suffix: ".log", Delay: 3 * fetchWait * time.Millisecond})
		var read int64
		m, err = Create(ctx, place, client, CreateOptions{Work: Work{Note: notes.add, Progress: func(p Progress) { read = p.Bytes }}})
		noError(t, err)
		if got := m.Topics[0].Partitions[0].Batches; got != (round+1)*records || read/recordBytes != records {
			t.Fatalf("backup %d has %d batches, and read %d bytes", round, got, read)
		}
		store.Heal()
	}
	_, err = Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{"history": "again"}, Work: Work{Note: notes.add}})
	if err != nil || notes.text != "" {
		t.Fatal(err, notes.text)
	}
	awaitLocalStart(t, client, "again", 5)
	want := read(t, client, "history", nil)
	compare(t, "tiered", read(t, client, "again", nil), want)

	plain := testcluster.Start(t, 1, nil)
	client = plain.Client()
	_, err = Restore(ctx, place, m, client, caller(plain), RestoreOptions{Config: map[string]string{"remote.storage.enable": "true"}})
	wantError(t, err, "--tiered-storage")
	_, err = Restore(ctx, place, m, client, caller(plain), RestoreOptions{Work: Work{Note: notes.add}})
	if err != nil || !strings.Contains(notes.text, "restored without tiered storage") || strings.Count(notes.text, "\n") != 2 {
		t.Fatal(err, notes.text)
	}
	compare(t, "untiered", read(t, client, "history", nil), want)
}

func TestTieredPartitionThatEndsInAGap(t *testing.T) {
	t.Parallel()
	c, store := startTiered(t, 1, 0)
	ctx, client, place := t.Context(), c.Client(), tempPlace(t)
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{
		"remote.storage.enable": new("true"), "retention.ms": new("-1"), "local.retention.ms": new("1"),
	}, "gap")
	noError(t, err)
	to, refill := target{call: caller(c)}, httpapi.RefillRequest{Topic: "gap", Token: 1, Next: 9}
	_, err = to.begin(ctx, refill)
	noError(t, err)
	_, err = to.fill(ctx, refill, encoded(0, 3, 10))
	noError(t, err)
	noError(t, to.end(ctx, refill))
	awaitLocalStart(t, client, "gap", 3)

	store.Set(faulty.Faults{Ops: faulty.Read, Suffix: ".log", Delay: time.Second})
	for offset, wantRecords := range []bool{true, true, true, false, false} {
		request := fmt.Appendf(nil, `{"topic":"gap","position":{"offset":%d},"maxWait":"0s"}`, offset)
		status, body, err := caller(c)(ctx, http.MethodPost, "", "/raftsman.v1.RecordService/Fetch", "application/json", request)
		if err != nil || status != http.StatusOK || strings.Contains(string(body), `"value"`) != wantRecords {
			t.Fatalf("Fetch at offset %d: %d %.200s, %v", offset, status, body, err)
		}
	}
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil || m.Topics[0].Partitions[0].Batches != 1 {
		t.Fatalf("its backup: %+v, %v", m.Topics, err)
	}
}

func TestRestoreOntoSmallerDisks(t *testing.T) {
	t.Parallel()
	const diskBytes, recordBytes = 48 << 20, 500_000
	ctx, source, place := t.Context(), testcluster.Start(t, 1, nil).Client(), tempPlace(t)
	_, err := kadm.NewClient(source).CreateTopic(ctx, 1, 1, map[string]*string{"segment.bytes": new("2097152")}, "history")
	noError(t, err)
	writeBatches(t, source, diskBytes*3/2/recordBytes, recordBytes)
	m, err := Create(ctx, place, source, CreateOptions{})
	noError(t, err)

	c, store := startTiered(t, 3, diskBytes)
	client := c.Client()
	store.Set(faulty.Faults{Ops: faulty.Write, Suffix: ".log", Hang: true})
	_, err = Restore(ctx, place, m, client, caller(c), RestoreOptions{
		ReplicationFactor: 3, Config: map[string]string{"remote.storage.enable": "true"},
		Work: Work{Note: func(note string) {
			if strings.Contains(note, "nearly full") {
				store.Heal()
			}
		}},
	})
	noError(t, err)
	compare(t, "history", read(t, client, "history", nil), read(t, source, "history", nil))
}

func TestRestoreWaitsForUploads(t *testing.T) {
	for _, c := range []struct {
		tiered  bool
		fullFor time.Duration
		ok      bool
	}{{true, drainTimeout / 2, true}, {true, 2 * drainTimeout, false}, {false, 2 * patience, false}} {
		synctest.Test(t, func(t *testing.T) {
			until := time.Now().Add(c.fullFor)
			to := target{tiered: c.tiered, note: func(string) {}, call: func(_ context.Context, method, _, _, _ string, _ []byte) (int, []byte, error) {
				if method == http.MethodPost && time.Now().Before(until) {
					body, err := json.Marshal(httpapi.Error{Text: nodehealth.ErrDiskFull.Error()})
					return httpapi.Unavailable, body, err
				}
				body, err := json.Marshal(httpapi.RefillState{LeaderHTTP: "leader"})
				return http.StatusOK, body, err
			}}
			if _, err := to.fill(t.Context(), httpapi.RefillRequest{}, nil); (err == nil) != c.ok {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
