package cluster

import (
	"slices"
	"testing"
	"time"
)

// A shard's tombstone may have expired during a long absence. A shard in use was not deleted.
func TestShardsMissingAfterAnAbsence(t *testing.T) {
	left := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := &Store{memory: memory{at: left}, items: map[string]item{"shards/1": {}, "shards/4": {}}}
	now := map[string]item{"assignments/t/0": {value: []byte(`{"topic_id":"T","shard":4,"slot":1}`)}}
	for days, want := range map[int][]string{1: {"shards/1", "shards/4"}, 8: {"shards/4"}} {
		if got := names(s.missingLocked(now, left.AddDate(0, 0, days))); !slices.Equal(got, want) {
			t.Errorf("after %d days %v are kept, want %v", days, got, want)
		}
	}
}
