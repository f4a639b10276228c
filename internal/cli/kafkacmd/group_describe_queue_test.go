package kafkacmd

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/share"
)

func TestQueueLinesSayWhatIsUnknown(t *testing.T) {
	for want, offsets := range map[string][]clientutil.Position{
		"dropped\tnot counted below feature level 7\nremoved\t0\n": {{Queue: &share.Report{}}},
		"lost in 2 partitions\n":                                   {{}, {}},
		"lost in 1 partition\n":                                    {{}, {Queue: &share.Report{}}},
	} {
		var got strings.Builder
		d := groupDescription{Offsets: offsets, Queue: clientutil.SumShareReports(offsets)}
		if d.queueLines(&got); !strings.HasSuffix(got.String(), want) {
			t.Errorf("%q does not end with %q", got.String(), want)
		}
	}
}
