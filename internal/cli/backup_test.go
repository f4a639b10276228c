package cli

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// madeBackup is a backup of one batch in a directory, as internal/backup/doc.go has it.
func madeBackup(t *testing.T) (dir, object string) {
	t.Helper()
	dir = t.TempDir()
	put := func(name, suffix string, data []byte) (file, sum string) {
		t.Helper()
		s := sha256.Sum256(data)
		sum = hex.EncodeToString(s[:])
		file = filepath.Join(dir, filepath.FromSlash(name+"-"+sum+suffix))
		if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return file, sum
	}
	doc := func(name string, value any) (sum string) {
		t.Helper()
		b, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		_, sum = put(name, ".json", b)
		return sum
	}
	const id, topic = "20261122T021500.000Z", "811e3b6c-a37a-44c0-b658-73a728cc5da3"
	data := madeBatch(0, 5)
	object, sum := put("data/"+topic+"/0/00000000000000000000", ".batches", data)
	o := backup.Object{
		First: 0, Next: 1, Bytes: int64(len(data)), Batches: 1, SHA256: sum, MaxProducerID: 5, Last: backup.LastBatch{CRC: record.Batch(data).CRC()},
		Blocks: fmt.Sprintf("%08x", crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))),
	}
	part := doc("backups/"+id+"/parts/"+topic+"-0", backup.Part{Format: 1, Topic: "orders", TopicID: topic, End: 1, Objects: []backup.Object{o}})
	p := backup.Partition{End: 1, Part: part, Bytes: o.Bytes, Batches: 1, Objects: 1, MaxProducerID: 5}
	made := time.Date(2026, 11, 22, 2, 15, 0, 0, time.UTC)
	doc("backups/"+id+"/manifest", backup.Manifest{
		Format: 1, ID: id, ClusterID: "c1", Created: made, Completed: made.Add(time.Minute),
		Topics: []backup.Topic{{Name: "orders", ID: topic, ReplicationFactor: 3, Partitions: []backup.Partition{p}}},
	})
	return dir, object
}

// TestBackupWithoutCluster: what needs only the place, and what it exits with.
func TestBackupWithoutCluster(t *testing.T) {
	dir, object := madeBackup(t)
	out, err := execute(t, "backup", "list", dir, "-o", "json")
	if err != nil || !strings.Contains(out, `"state": "complete"`) || !strings.Contains(out, `"orders"`) {
		t.Errorf("list: %s %v", out, err)
	}
	if out, err := execute(t, "backup", "verify", dir); err != nil || !strings.Contains(out, "complete") {
		t.Errorf("verify: %s %v", out, err)
	}
	data, err := os.ReadFile(object)
	if err != nil {
		t.Fatal(err)
	}
	data[70] ^= 4
	if err := os.WriteFile(object, data, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err = execute(t, "backup", "verify", dir)
	if exitcode.Of(err) != exitcode.Refused || !strings.Contains(out, filepath.Base(object)) || !strings.Contains(out, "topic orders, partition 0, offsets 0 to 0") {
		t.Errorf("verify of a flipped byte: exit code %d, %s", exitcode.Of(err), out)
	}
	if out, err := execute(t, "backup", "list", dir); err != nil || !strings.Contains(out, "damaged") || !strings.Contains(out, "found corrupt in orders/0 offsets 0 to 0") {
		t.Errorf("list after verify: %s %v", out, err)
	}
	out, err = execute(t, "backup", "list", dir, "-o", "json")
	if err != nil || !strings.Contains(out, `"state": "damaged"`) || !strings.Contains(out, `"whole": false`) || !strings.Contains(out, `"corrupt": [`) {
		t.Errorf("list after verify: %s %v", out, err)
	}
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"create", exitcode.Usage, "needs a PLACE"},
		{"create ftp://x", exitcode.Usage, "s3://"},
		{"create DIR --object-bytes 5", exitcode.Usage, "--object-bytes"},
		{"create DIR --rate -1", exitcode.Usage, "--rate"},
		{"create DIR --concurrency 0", exitcode.Usage, "--concurrency"},
		{"prune DIR", exitcode.Usage, "--keep-last"},
		{"prune DIR --keep-last -1 --keep-within 1h", exitcode.Usage, "negative"},
		{"prune DIR --keep-within 1h", exitcode.Usage, "also give --keep-last"},
		{"list", exitcode.Usage, "PLACE"},
		{"list s3://b --s3-endpoint nowhere", exitcode.Usage, "http://"},
		{"verify DIR --id 20261122T021501.000Z", exitcode.Failed, "raftsman backup list"},
		{"restore DIR --config x", exitcode.Usage, "NAME=VALUE"},
		{"restore DIR/empty", exitcode.Failed, "no complete backup"},
		{"restore DIR", exitcode.Refused, "lacks records of orders"},
		{"restore DIR --id 20261122T021500.000Z --brokers 127.0.0.1:1", exitcode.Failed, "can't reach the cluster"},
	} {
		_, err := execute(t, append([]string{"backup"}, strings.Fields(strings.ReplaceAll(c.args, "DIR", dir))...)...)
		if exitcode.Of(err) != c.code || err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("backup %s: exit code %d, %v; want %d and %q", c.args, exitcode.Of(err), err, c.code, c.says)
		}
	}
}

// TestBackupLacksRestored: whoever makes a backup by cron learns what it lacks.
func TestBackupLacksRestored(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 1, nil)
	client := c.Client()
	for _, topic := range []string{"orders", "half"} {
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	testwait.True(t, "a leader that begins a restore", func() bool {
		resp, err := http.Post("http://"+c.Member(1).Node.HTTPAddr()+"/partition/refill/begin", "application/json", strings.NewReader(`{"topic":"half","partition":0,"token":5,"offset":0}`))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	const lacks = "lacks topics that were being restored (half)"
	dir := t.TempDir()
	out, errs, code := typed(t.Context(), "backup create "+dir+" --quiet --brokers "+c.Brokers()[0])
	if code != exitcode.Failed || !strings.Contains(out, "complete") || !strings.Contains(errs, lacks) {
		t.Errorf("create: exit code %d, %s, %s", code, out, errs)
	}
	if out, errs, code := typed(t.Context(), "backup list "+dir); code != 0 || !strings.Contains(out, lacks) {
		t.Errorf("list: exit code %d, %s, %s", code, out, errs)
	}
}

// TestRestoreNamesBackup: whoever repeats a restore learns which backup it was of.
func TestRestoreNamesBackup(t *testing.T) {
	clitest.ClearEnv(t)
	dir, _ := madeBackup(t)
	c := testcluster.Start(t, 1, nil)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	asked := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { interrupt() }))
	defer asked.Close()
	_, errs, code := typed(ctx, "backup restore "+dir+" --quiet --brokers "+c.Brokers()[0]+" --http "+asked.Listener.Addr().String())
	began, ended, _ := strings.Cut(errs, "\n")
	const flag = "--id 20261122T021500.000Z"
	if code != exitcode.Failed || !strings.Contains(began, flag) || !strings.Contains(ended, "interrupted") || !strings.Contains(ended, flag) {
		t.Errorf("exit code %d, %s", code, errs)
	}
}
