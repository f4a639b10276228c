package record

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

type rec = recordtest.Record

func encode(t testing.TB, codec int, recs []rec) Batch { return recordtest.Encode(t, codec, recs) }

func frame(codec int, body []byte, count int, baseTime, maxTime int64) Batch {
	return recordtest.Frame(codec, body, count, baseTime, maxTime)
}
