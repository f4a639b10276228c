package lag

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/model/share"
)

func TestLatestLossesKeepTheirSeries(t *testing.T) {
	removed := func(records, at int64) share.Losses {
		return share.Losses{Removed: share.Loss{Records: records, Time: at}}
	}
	all, recent := losses{}, labels{"recent", "t"}
	all.add(labels{"fine", "t"}, &answer{})
	all.add(labels{"old", "t"}, &answer{Lost: removed(100, 5)})
	all.add(recent, &answer{Lost: removed(1, 9)})
	all.add(recent, nil)
	all.add(recent, &answer{Lost: removed(2, 3)})
	if rest := all.limit(1); rest != removed(100, 5) || !maps.Equal(all, losses{recent: {removed(3, 9), true}}) {
		t.Errorf("%+v, and the rest %+v", all, rest)
	}
	ch := make(chan prometheus.Metric, 4)
	if all[recent].collect(ch, recent); len(ch) != 2 || (<-ch).Desc() != lostTimeDesc {
		t.Error("a partial sum must export only its times")
	}
}
