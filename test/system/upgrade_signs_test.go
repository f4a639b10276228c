//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"

	metadata "github.com/raftsman/raftsman/internal/cluster"
)

// purgedLog is uploaded by the release, and deleted after the upgrade. Nodes remove its objects only if they
// take the release's signs for their own.
var purgedLog = place{"purged", 0}

// storeObjects lists the objects of a topic's partitions.
func (u *upgrade) storeObjects(topic [16]byte) []string {
	found, _ := filepath.Glob(filepath.Join(u.tierDir, "*", uuid.UUID(topic).String(), "*", "*.log"))
	return found
}

// signs returns the cluster's record of its signs, or an error unless the newest is in the store.
func (u *upgrade) signs() (signs metadata.StoreSigns, err error) {
	u.t.Helper()
	value := u.etcdctl("get", "--print-value-only", keyBase+"store-signs")
	if err := json.Unmarshal([]byte(value), &signs); err != nil {
		return signs, fmt.Errorf("store-signs is %q: %w", value, err)
	}
	if signs.Foreign != "" {
		u.t.Fatalf("the cluster takes one of its signs for a clone's: %s", value)
	}
	found, _ := filepath.Glob(filepath.Join(u.tierDir, "*", "signs", "*"))
	if !slices.ContainsFunc(found, func(name string) bool { return filepath.Base(name) == signs.Object }) {
		return signs, fmt.Errorf("the store has the signs %v, and etcd has %s", found, value)
	}
	return signs, nil
}

// createPurged has the release upload a segment.
func (u *upgrade) createPurged() {
	u.t.Helper()
	u.createTopic(u.released, purgedLog.topic, 1, fmt.Sprint("segment.bytes=", upgradeSegmentBytes), "remote.storage.enable=true")
	u.want.purged = u.topicID(purgedLog.topic)
	u.produce(purgedLog, kgo.NoCompression(), oversizedBatch(upgradeSegmentBytes), oversizedBatch(upgradeSegmentBytes))
	delete(u.want.logs, purgedLog) // only its objects are checked
}

// startPurge deletes the topic. Its objects stay until a new sign has had no reply for some seconds.
func (u *upgrade) startPurge() {
	u.t.Helper()
	u.eventually("an object of "+purgedLog.topic, func() error {
		if len(u.storeObjects(u.want.purged)) == 0 {
			return fmt.Errorf("%s has none", u.tierDir)
		}
		return nil
	})
	u.deleteTopic(purgedLog.topic)
}

// awaitPurge waits until the objects are gone, under a sign that continues those of the release.
func (u *upgrade) awaitPurge() {
	u.t.Helper()
	if !u.hasLevel7() {
		return
	}
	u.eventually("the removal of a deleted topic's objects", func() error {
		signs, err := u.signs()
		if left := u.storeObjects(u.want.purged); err == nil && (len(left) > 0 || signs.Newest().Number <= u.want.sign) {
			return fmt.Errorf("%v are left; the signs are %+v, and the release had reached number %d", left, signs, u.want.sign)
		}
		return err
	})
	u.step("the release's objects of a deleted topic are removed")
}

// noteSign records the number of the release's newest sign.
func (u *upgrade) noteSign() {
	u.t.Helper()
	u.eventually("the release's last sign", func() error {
		signs, err := u.signs()
		u.want.sign = signs.Newest().Number
		return err
	})
}
