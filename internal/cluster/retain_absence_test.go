package cluster

import (
	"slices"
	"testing"
	"time"
)

// A shard's tombstone may have expired during a long absence. A shard in use was not deleted.
func TestShardsMissingAfterAnAbsence(t *testing.T) {
	left := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := &Store{memory: memory{at: left}, items: map[string]item{
		"shards/1": {}, "assignments/deleted/0": {value: []byte(`{"topic_id":"D","shard":1,"slot":1}`)},
		"shards/4": {},
		"shards/7": {}, "assignments/t/1": {value: []byte(`{"topic_id":"T","shard":7,"slot":1}`)},
	}}
	now := map[string]item{"topics/t": {value: []byte(`{"topic_id":"T"}`)}, "assignments/t/0": {value: []byte(`{"topic_id":"T","shard":4,"slot":1}`)}}
	for days, want := range map[int][]string{1: {"shards/1", "shards/4", "shards/7"}, 8: {"shards/4", "shards/7"}} {
		missing := names(s.missingLocked(now, left.AddDate(0, 0, days)))
		if got := slices.DeleteFunc(missing, func(key string) bool { return parseKey(key).kind != kindShard }); !slices.Equal(got, want) {
			t.Errorf("after %d days %v are kept, want %v", days, got, want)
		}
	}
}
