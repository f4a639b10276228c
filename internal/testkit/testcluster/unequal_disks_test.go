package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

const unequalMinFree = 4 << 20

// unequal is a cluster on small disks, with the topic "events".
type unequal struct {
	*sharded
	disks []*vfs.Mem
}

func startUnequal(t *testing.T, segmentBytes int64, mebibytes ...int64) (u unequal) {
	for _, size := range mebibytes {
		disk := vfs.NewMem()
		disk.SetCapacity(size << 20)
		u.disks = append(u.disks, disk)
	}
	u.sharded = startSharded(t, len(mebibytes), func(cfg *node.Config) {
		cfg.FS, cfg.MinFreeDisk, cfg.SegmentBytes = u.disks[cfg.NodeID-1], unequalMinFree, segmentBytes
		cfg.WAL, cfg.MessageMaxBytes = node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20}, 256<<10
	})
	u.create("events", 6)
	u.write("events", 1)
	for id := range int32(len(mebibytes)) {
		u.inSync("events", id+1)
	}
	return u
}

// fill writes until records have been refused for some seconds. No disk may come close to its end.
func (u unequal) fill() {
	u.t.Helper()
	client := u.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	defer client.Close()
	for i := int32(0); ; i++ {
		ctx, cancel := context.WithTimeout(u.t.Context(), 8*time.Second)
		err := client.ProduceSync(ctx, &kgo.Record{Topic: "events", Partition: i % 6, Value: make([]byte, 100<<10)}).FirstErr()
		cancel()
		for n, disk := range u.disks {
			if free, _ := disk.Free(""); free < unequalMinFree/32 {
				u.t.Fatalf("node %d has %d bytes left", n+1, free)
			}
		}
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.KafkaStorageError) {
			return
		}
		mustSucceed(u.t, err)
	}
}

// recovers waits until a shorter retention has made the nodes ready, and they store records again.
func (u unequal) recovers(retention string, nodes ...int32) {
	u.t.Helper()
	mustSucceed(u.t, u.alterSettings("events", retention))
	for _, id := range nodes {
		testwait.Within(2*time.Minute).For(u.t, fmt.Sprint("space on node ", id), func() error {
			if status, says := u.probe(u.t, id, "/readyz"); status != 200 {
				return errors.New(says)
			}
			return nil
		})
	}
	u.create("later", 6)
	u.write("later", 1)
	for _, id := range nodes {
		u.inSync("later", id)
	}
}

func TestUnequalDisks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		segmentBytes int64
		retention    string
		up           []int32
	}{
		"active segments": {64 << 20, "retention.ms=1000", []int32{1, 2, 3}},
		"sealed segments": {256 << 10, "retention.bytes=400000", []int32{1, 2, 3}},
		"one node down":   {64 << 20, "retention.ms=1000", []int32{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			u := startUnequal(t, c.segmentBytes, 100, 26, 16)
			if len(c.up) < 3 {
				u.Stop(3)
			}
			u.fill()
			u.awaitFinding(t, 1, "node-full", "node 2")
			if free, _ := u.disks[1].Free(""); free < unequalMinFree/2 {
				t.Fatalf("the leaders stopped with only %d bytes free on node 2", free)
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			reader := u.Client(kgo.ConsumerGroup("first"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit(), kgo.WithContext(ctx))
			testwait.For(t, "a new group to read and commit", func() error {
				return errors.Join(reader.PollRecords(ctx, 1).Err(), reader.CommitUncommittedOffsets(ctx))
			})
			reader.Close()
			u.recovers(c.retention, c.up...)
		})
	}
}

// Another program takes so much space that both followers refuse records. The leader needs one of them.
func TestFullFollowersTakeWhatTheMajorityNeeds(t *testing.T) {
	t.Parallel()
	u := startUnequal(t, 64<<20, 100, 100, 100)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "events", At: 1, LeaderEpoch: -1})
	commit := func() error { return u.admin.CommitAllOffsets(t.Context(), "billing", offsets) }
	testwait.For(t, "a commit", commit)
	for _, disk := range u.disks {
		disk.SetCapacity(disk.Used() + unequalMinFree*3/8)
	}
	for id := 1; id <= 3; id++ {
		u.awaitFinding(t, 1, "node-full", fmt.Sprint("node ", id))
	}
	testwait.For(t, "a commit on full disks", commit)
}

func TestNodeWithoutInodesIsFull(t *testing.T) {
	t.Parallel()
	u := startUnequal(t, 64<<20, 100, 100, 100)
	u.disks[0].SetInodes(16)
	u.awaitFinding(t, 2, "node-full", "inodes")
	u.producerID(t, 1)
	u.write("events", 10)
	u.disks[0].SetInodes(0)
	u.inSync("events", 1)
}

func TestBoltFilesStayBounded(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 1, func(cfg *node.Config) { cfg.RaftStore = node.RaftStoreBoltDB })
	_, err := s.admin.CreateTopic(t.Context(), 1, 1, nil, "events")
	mustSucceed(t, err)
	s.written["events"] = []int{0}
	rate := time.NewTicker(200 * time.Millisecond)
	defer rate.Stop()
	for range 40 {
		<-rate.C
		s.write("events", 900)
	}
	files, _ := filepath.Glob(filepath.Join(s.dataDir(1), "boltdb", "*.db"))
	if len(files) == 0 {
		t.Fatal("no boltdb files")
	}
	for _, name := range files {
		info, err := os.Stat(name)
		if mustSucceed(t, err); info.Size() > 34<<20 {
			t.Errorf("%s has %d bytes, as much as all records", name, info.Size())
		}
	}
}
