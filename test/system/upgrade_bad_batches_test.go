//go:build system

package system

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// TestUpgradeWithBadBatches: malformed batches that a release acknowledged stay on every
// replica and in backups, byte for byte, and `cluster verify` lists them.
func TestUpgradeWithBadBatches(t *testing.T) {
	t.Parallel()
	u := startUpgrade(t, findRelease(t, listReleases(t)[0]), "wal") // it stored batches without reading their records
	u.createTopic(u.released, "bad", 1)
	u.awaitInSync()
	batches := [][]byte{
		testcluster.Batch(nil, "good"),
		testcluster.Batch(func(b *kmsg.RecordBatch) { b.Attributes = 1 }, "no", "gzip"),
		testcluster.Batch(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 }, "two records", "one offset"),
		testcluster.Batch(nil, "good"),
	}
	for _, b := range batches {
		if err := u.sendBatch("bad", b); err != nil {
			t.Fatalf("the release refuses a batch: %v", err)
		}
	}
	backup := filepath.Join(u.Dir, "backup")
	u.retryCLI(u.released, "backup", "create", backup, "--quiet")

	u.stopAll(syscall.SIGKILL)
	for _, p := range u.Nodes {
		p.Args[0] = u.current
	}
	u.startAll()
	u.retryCLI(u.current, "cluster", "level", "--raise")
	u.awaitLevel(featurelevel.Known, featurelevel.Known)
	u.retryCLI(u.current, "backup", "restore", backup, "--quiet", "--rename", "bad=restored")
	for _, topic := range []string{"bad", "restored"} {
		for id := 1; id <= 3; id++ {
			u.eventually(fmt.Sprintf("%s on node %d", topic, id), func() error { return u.holdsBatches(id, topic, batches) })
		}
		u.eventually("cluster verify "+topic, func() error {
			v, code, stderr := u.verify(1, "--quiet", topic)
			var found []string
			for _, d := range v.Differences {
				found = append(found, fmt.Sprint(d.Kind, " at ", d.Offset))
			}
			if code != 3 || !slices.Equal(found, []string{integrity.KindUnreadable + " at 1", integrity.KindUnreadable + " at 3"}) {
				return fmt.Errorf("exit code %d, %q\n%s", code, found, stderr)
			}
			return nil
		})
	}
	if err := u.sendBatch("bad", batches[1]); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("the same batch after the upgrade: %v", err)
	}
}

// sendBatch returns the leader's verdict on a batch for partition 0.
func (u *upgrade) sendBatch(topic string, batch []byte) (verdict error) {
	u.t.Helper()
	u.eventually("a verdict on a batch", func() error {
		client, err := u.nodeClient(max(u.partitions(1)[place{topic, 0}].Leader, 1))
		if err != nil {
			return err
		}
		defer client.Close()
		req := produceRequest(topic, 0, nil)
		req.Topics[0].Partitions[0].Records = batch
		resp, err := req.RequestWith(u.t.Context(), client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		if verdict = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); retriable(verdict) {
			return verdict
		}
		return nil
	})
	return verdict
}

// holdsBatches compares a node's replica of partition 0 with batches, from their checksums on.
func (u *upgrade) holdsBatches(id int, topic string, want [][]byte) error {
	client, err := u.nodeClient(id)
	if err != nil {
		return err
	}
	defer client.Close()
	req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.PartitionMaxBytes = mebi
	req.Rack, req.Topics = upgradeRack(id), []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	resp, err := req.RequestWith(u.t.Context(), client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	const checksumAt = 17
	rest := resp.Topics[0].Partitions[0].RecordBatches
	for i := range want {
		var got record.Batch
		if got, rest, err = record.NextBatch(rest); err != nil || !bytes.Equal(got[checksumAt:], want[i][checksumAt:]) {
			return errors.Join(fmt.Errorf("batch %d differs", i), err)
		}
	}
	return nil
}
