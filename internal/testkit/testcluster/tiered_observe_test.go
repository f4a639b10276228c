package testcluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// total adds up a series over the nodes that have it.
func (s *tiered) total(series string) (sum float64) {
	for id := range s.nodes {
		sum += max(s.metric(s.t, id, series), 0)
	}
	return sum
}

// keepReading consumes a topic from its start until the test ends.
func (s *tiered) keepReading(topic string) {
	client, done := s.Client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond)), make(chan struct{})
	go func() {
		defer close(done)
		for ctx := s.t.Context(); ctx.Err() == nil; {
			client.PollFetches(ctx)
		}
	}()
	s.t.Cleanup(func() { <-done })
}

func TestOperatorSeesStoreOutage(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3, func(cfg *node.Config) { cfg.MetricsTopics = 10 })
	s.create("plain", 1)
	s.write("plain", 1)
	s.createTiered("t", 3)
	s.writeCold("t", 3)
	s.store.Set(faulty.Faults{Down: true})
	s.keepReading("t")
	for range 3 {
		s.write("t", segmentRecords)
	}
	var trim kadm.Offsets
	trim.AddOffset("t", 0, 2*segmentRecords, -1)
	_, err := s.admin.DeleteRecords(t.Context(), trim)
	mustSucceed(t, err)

	if v := s.mustVerify(1, integrity.VerifyOptions{}); len(v.differences) > 0 || len(v.incomplete) != 4 {
		t.Errorf("want three partitions and the listing not verified, got %+v", v)
	}
	if v := s.mustVerify(1, integrity.VerifyOptions{Topics: []string{"plain"}}); len(v.incomplete) > 0 {
		t.Errorf("an untiered topic: %+v", v)
	}
	for i, op := range []string{"upload", "read", "delete"} {
		s.awaitFinding(t, int32(i+1), "tiered-"+op+"s-failing", s.storeDir)
	}
	for _, series := range []string{
		`raftsman_topic_tiered_upload_lag_bytes{topic="t"}`, `raftsman_topic_tiered_upload_lag_seconds{topic="t"}`, `raftsman_topic_tiered_local_bytes{topic="t"}`,
		`raftsman_tiered_failing_partitions{operation="upload"}`, `raftsman_tiered_request_errors_total{operation="get"}`,
	} {
		testwait.True(t, series, func() bool { return s.total(series) > 0 })
	}
	console := func(topic string) (o dashboard.Offsets) {
		board(t, s.Member(2), "offsets?topic="+topic, &o)
		return o
	}
	testwait.True(t, "the lag in the console", func() bool {
		o := console("t")
		return len(o.PartitionTiers) == 3 && o.Tiers.LagBytes > 0 && o.Tiers.LagSeconds > 0
	})
	if console("plain").Tiers != nil || s.total(`raftsman_topic_tiered_local_bytes{topic="plain"}`) > 0 {
		t.Error("an untiered topic has figures of tiered storage")
	}

	s.Stop(3)
	s.Restart(3)
	for _, path := range []string{"/readyz", "/startupz", "/nodes/1/may-stop"} {
		testwait.True(t, path+" during the outage", func() bool {
			status, _ := s.probe(t, 3, path)
			return status == http.StatusOK
		})
	}

	s.store.Heal()
	testwait.True(t, "the console and the metrics to agree with the store", func() bool {
		var stored int64
		for _, path := range s.objects("t", ".log") {
			if info, err := os.Stat(path); err == nil {
				stored += info.Size()
			}
		}
		o := console("t").Tiers
		return o != nil && o.LagBytes == 0 && o.RemoteBytes == stored && s.total(`raftsman_topic_tiered_remote_bytes{topic="t"}`) == float64(stored)
	})
	testwait.True(t, "the findings to clear", func() bool {
		report := s.Cluster.read(t, 1, "/health.json")
		return !strings.Contains(report, "tiered-uploads") && !strings.Contains(report, "tiered-deletes") && !strings.Contains(report, "tiered-store")
	})
}

func TestOperatorSeesFailingPurge(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("t", 1)
	s.writeCold("t", 1)
	s.store.Set(faulty.Faults{Ops: faulty.Delete, Down: true})
	_, err := s.admin.DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)
	s.awaitFinding(t, 1, "tiered-deletes-failing", "purge topic t")
	s.store.Heal()
	s.awaitHealthy(t, 1)
}

func TestOperatorSeesCorruptObject(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	object := s.objects("t", ".log")[1]
	flipBit(t, object, 200, 0)
	v := s.mustVerify(1, integrity.VerifyOptions{Repair: true})
	if d := v.differences; len(d) != 1 || d[0].Kind != integrity.KindObjectCorrupt || d[0].Repaired || filepath.Join(s.storeDir, d[0].Copies[0].File) != object {
		t.Errorf("want %s to be corrupt, got %+v", object, v)
	}
	s.keepReading("t")
	s.awaitFinding(t, 1, "tiered-object-corrupt", filepath.Base(object))
	if got := s.total("raftsman_tiered_corrupt_partitions"); got != 1 {
		t.Errorf("%v partitions count as corrupt", got)
	}
	flipBit(t, object, 200, 0)
	s.awaitHealthy(t, 1)
	s.mustBeClean(1)
}

// Uploads, eviction, retention and transfers of leadership cause no finding.
func TestVerifyWhileTiering(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 2, fmt.Sprint("retention.bytes=", 6*segmentRecords<<10))
	s.writeCold("t", 3)
	s.store.Set(faulty.Faults{Ops: faulty.Read, Delay: 5 * time.Millisecond})
	writing, stop := context.WithCancel(t.Context())
	var verifying sync.WaitGroup
	defer verifying.Wait()
	defer stop()
	verifying.Go(func() {
		for objects := int64(0); writing.Err() == nil || objects == 0 && !t.Failed(); {
			v, err := s.verify(1, integrity.VerifyOptions{})
			if objects += v.done.Objects; err != nil || len(v.differences)+len(v.incomplete) > 0 {
				t.Errorf("%+v, %v", v, err)
				return
			}
		}
	})
	for id := 1; id <= 3; id++ {
		for _, kind := range []string{"drain", "undrain"} {
			for range 4 {
				s.writeCold("t", 1)
			}
			s.mustOperate(fmt.Sprint(kind, id), fmt.Sprintf(`{"kind":%q,"node":%d}`, kind, id))
		}
	}
}

// One replica has a higher log start, and the same local segments as the others.
func TestVerifyComparesTieredLogStarts(t *testing.T) {
	long(t)
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	s.mustBeClean(1)
	testwait.True(t, "node 3 to remove a segment, which follows its manifest", func() bool {
		files := s.logFiles(3)
		return len(files) > 0 && filepath.Base(files[0]) != fmt.Sprintf("%020d.log", 0)
	})
	s.Stop(3)
	mustSucceed(t, s.editManifest(3, func(m *partition.Manifest) error { m.Tiers.Start = 1; return nil }))
	s.Restart(3)
	testwait.For(t, "a verification that says so", func() error {
		return wantText(fmt.Sprint(s.mustVerify(1, integrity.VerifyOptions{}).incomplete), " 1 on node 3 (local start")
	})
}
