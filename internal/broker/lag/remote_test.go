package lag

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyStandingPositionsAreDownloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, standing := lookups{all: make(map[position]lookup)}, position{}
		var read []position
		for round := range int64(100) {
			ls.query(standing)
			ls.query(position{Offset: round + 1})
			ls.query(position{Offset: round + 1}) // of another group
			for _, at := range ls.sweep() {
				read, ls.all[at] = append(read, at), lookup{queried: time.Now(), done: true}
			}
			time.Sleep(minPause)
		}
		time.Sleep(forgetAfter)
		if ls.sweep(); !slices.Equal(read, []position{standing}) || len(ls.all) > 0 {
			t.Errorf("read %v, and kept %d positions", read, len(ls.all))
		}
	})
}
