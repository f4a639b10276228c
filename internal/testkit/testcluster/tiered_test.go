package testcluster

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// segmentRecords of sharded.write fill a segment of a topic from createTiered.
const segmentRecords = 16

// tiered is a cluster whose nodes share a store in a directory.
type tiered struct {
	*sharded
	store    *faulty.Store
	storeDir string
}

func startTiered(t *testing.T, nodes int, tunes ...func(*node.Config)) *tiered {
	s := &tiered{storeDir: t.TempDir()}
	s.store = faulty.Wrap(objstore.Dir(vfs.OS, s.storeDir))
	s.sharded = startSharded(t, nodes, func(cfg *node.Config) {
		cfg.ObjectStore, cfg.UpkeepInterval = s.store, 50*time.Millisecond
		for _, tune := range tunes {
			tune(cfg)
		}
	})
	return s
}

// createTiered creates a topic with up to three replicas that keeps only its active segment on the nodes.
// Further settings have the form "name=value".
func (s *tiered) createTiered(topic string, partitions int32, settings ...string) {
	s.t.Helper()
	config := map[string]*string{"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new(fmt.Sprint(segmentRecords << 10))}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		config[name] = &value
	}
	testwait.For(s.t, "all nodes to have the store", func() error {
		_, err := s.admin.CreateTopic(s.t.Context(), partitions, int16(min(len(s.nodes), 3)), config, topic)
		return err
	})
	s.written[topic] = make([]int, partitions)
}

// writeCold appends about so many segments to each partition, and waits until they are only in the store.
// It appends up to two more, which may stay local.
func (s *tiered) writeCold(topic string, segments int) {
	s.t.Helper()
	for range segments + 2 {
		s.write(topic, segmentRecords)
	}
	s.awaitEvicted(topic, int64(s.written[topic][0]-2*segmentRecords))
}

// awaitEvicted waits until each partition's local start has reached an offset.
func (s *tiered) awaitEvicted(topic string, offset int64) {
	s.t.Helper()
	testwait.For(s.t, fmt.Sprintf("the local start of %s to reach %d", topic, offset), func() error {
		starts, err := s.admin.ListLocalLogStartOffsets(s.t.Context(), topic)
		starts.Each(func(o kadm.ListedOffset) {
			if o.Offset < offset {
				err = fmt.Errorf("partition %d has %d", o.Partition, o.Offset)
			}
		})
		return cmp.Or(starts.Error(), err)
	})
}

// objects returns the paths of a topic's objects with a suffix, such as ".log", by partition and offset.
func (s *tiered) objects(topic, suffix string) []string {
	s.t.Helper()
	paths, err := filepath.Glob(filepath.Join(s.storeDir, "*", s.assignment(topic, 0).TopicID, "*", "[0-9]*"+suffix))
	mustSucceed(s.t, err)
	return paths
}
