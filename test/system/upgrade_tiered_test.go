//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tieredLog has evicted segments, segments in both tiers, and an active one.
var tieredLog = place{"tiered", 0}

// createTiered writes old records, which are due for eviction, and then recent ones, which are not.
func (u *upgrade) createTiered() {
	u.t.Helper()
	u.createStored(u.released, tieredLog.topic, 1, fmt.Sprint("segment.bytes=", upgradeSegmentBytes),
		"remote.storage.enable=true", fmt.Sprint("local.retention.ms=", (24*time.Hour).Milliseconds()))
	u.produce(tieredLog, kgo.NoCompression(), u.batches(4, 48*time.Hour)...)
	u.want.evicted = u.want.logs[tieredLog].end
	u.writeTiered()
}

// writeTiered seals all segments but one with a single record, so that they are uploaded.
func (u *upgrade) writeTiered() {
	u.t.Helper()
	u.produce(tieredLog, kgo.NoCompression(), oversizedBatch(upgradeSegmentBytes), u.batches(1, time.Hour)[0], oversizedBatch(upgradeSegmentBytes))
	u.want.uploaded = u.want.logs[tieredLog].end - 1
}

// evictUploaded makes the store's copy of each uploaded segment the only one.
func (u *upgrade) evictUploaded() {
	u.t.Helper()
	u.alterTopic(tieredLog.topic, "local.retention.bytes", "1")
	u.want.evicted = u.want.uploaded
	u.awaitEviction()
}

// awaitEviction waits until no live node has a file with the evicted records.
func (u *upgrade) awaitEviction() {
	u.t.Helper()
	u.checkTiers("eviction")
	if u.store == "boltdb" { // 0.3.0 keeps the files until a snapshot, and takes none of so few entries
		return
	}
	for _, id := range u.liveNodes() {
		u.eventually(fmt.Sprintf("node %d to remove evicted segments", id), func() error {
			err := fmt.Errorf("found no segment of %v", tieredLog)
			for _, item := range u.debugItems(u.Node(id).Args[0], id, "segment", "--summary", "--topic", tieredLog.String()) {
				var base int64
				if _, scanErr := fmt.Sscanf(filepath.Base(item.File), "%d", &base); scanErr != nil {
					continue
				}
				if base < u.want.evicted {
					return fmt.Errorf("%s begins below offset %d", item.File, u.want.evicted)
				}
				err = nil
			}
			return err
		})
	}
	u.step("%v is evicted below offset %d", tieredLog, u.want.evicted)
}

// checkTiers checks the bounds of both tiers, and looks up an evicted record by time, which uses
// the index in the store. checkRecords reads the records.
func (u *upgrade) checkTiers(when string) {
	u.t.Helper()
	record := u.want.logs[tieredLog].records[45]
	u.admin(when+": tiers", func(ctx context.Context, admin *kadm.Client) error {
		var err error
		offset := func(listed kadm.ListedOffsets, listErr error) int64 {
			err = errors.Join(err, listErr, listed.Error())
			return listed[tieredLog.topic][tieredLog.partition].Offset
		}
		evicted := offset(admin.ListLocalLogStartOffsets(ctx, tieredLog.topic))
		uploaded := offset(admin.ListLatestRemoteOffsets(ctx, tieredLog.topic)) + 1
		found := offset(admin.ListOffsetsAfterMilli(ctx, record.timestamp, tieredLog.topic))
		if err == nil && (evicted < u.want.evicted || uploaded < u.want.uploaded || found != record.offset) {
			return fmt.Errorf("evicted below %d, uploaded below %d, found %d by time; want %d, %d and %d",
				evicted, uploaded, found, u.want.evicted, u.want.uploaded, record.offset)
		}
		return err
	})
}
