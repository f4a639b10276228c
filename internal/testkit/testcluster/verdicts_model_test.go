package testcluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestVerdictsAgainstAModel runs generated groups against a node, which restarts once and so forgets their history.
// A group that has left a record unread for five minutes is never keeping up. One that reads everything is never
// stalled, and never minutes behind in the metrics, whatever its records' timestamps say.
func TestVerdictsAgainstAModel(t *testing.T) {
	if !simtest.Active() {
		t.Skip("it waits for minutes")
	}
	t.Parallel()
	const stepTime, steps, restartAt = 5 * time.Second, 156, 120
	c := Start(t, 1, nil)
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9) // with names of topics
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxVersions(versions), kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
	random := rand.New(rand.NewPCG(testseed.For(t), 0))
	var groups []*modelGroup
	for index := range 3 * len(allHabits) {
		g := newModelGroup(t, client, random, index)
		c.create(t, kadm.NewClient(client), g.name, int32(len(g.partitions)))
		groups = append(groups, g)
	}
	write := func() {
		var records []*kgo.Record
		for _, g := range groups {
			records = append(records, g.write()...)
		}
		mustSucceed(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	write()
	for _, g := range groups {
		g.start()
	}
	failed := make(map[*modelGroup]bool)
	for step := range steps {
		if step == restartAt {
			c.Stop(1)
			c.Restart(1)
		}
		write()
		for _, g := range groups {
			g.step(step)
		}
		time.Sleep(stepTime)
		client.ForceMetadataRefresh()
		reports := clientutil.AllProgress(t.Context(), client)
		for _, g := range groups {
			summary := progress.Summarize(reports[g.name])
			fault := g.wrongVerdict(summary, step == restartAt-1)
			if fault != "" && !failed[g] {
				failed[g] = true
				t.Errorf("step %d: %v %s: %+v", step, g, fault, summary)
			}
		}
		if step == restartAt-1 || step == restartAt+3 {
			checkLagSeconds(t, c, groups)
		}
	}
}

// wrongVerdict says what is wrong with a summary, which may be nil. Once a group is settled, "unknown" is no way out.
func (g *modelGroup) wrongVerdict(s *progress.Summary, settled bool) string {
	good, unread := slices.Contains(goodHabits, g.habit), g.longestUnread()
	switch {
	case s == nil && settled && g.habit != commitsBelow0:
		return "has no verdict"
	case s == nil:
	case s.Verdict == progress.KeepingUp && unread >= 5*time.Minute:
		return fmt.Sprintf("has left a record unread for %v", unread)
	case s.Verdict == progress.Stalled && good:
		return "reads everything"
	case settled && s.Verdict != progress.KeepingUp && good && !g.fromLatest:
		return "keeps up"
	case settled && s.Verdict != progress.Stalled && (g.habit == hangs || g.habit == leaves):
		return "has stopped"
	case settled && s.Verdict != progress.Stalled && g.habit == missesAdded:
		return "does not read the added partitions"
	case settled && g.habit == missesAdded && strings.Contains(s.Reason, "assigned to no member") != g.subscribes:
		return "has the wrong reason"
	case settled && s.Warning == "" && g.habit == commitsTooHigh:
		return "has an impossible offset"
	}
	return ""
}

// checkLagSeconds compares the metric that the alert uses with the truth.
func checkLagSeconds(t *testing.T, c *Cluster, groups []*modelGroup) {
	for _, g := range groups {
		seconds := c.metric(t, 1, fmt.Sprintf(`raftsman_group_lag_seconds{group=%q,topic=%[1]q}`, g.name))
		// A record that is read but not yet committed counts too.
		if limit := g.longestUnread() + time.Minute; seconds > limit.Seconds() && !g.stopped && g.habit != seeksBackAgain {
			t.Errorf("%v is %.0f s behind in the metrics, but at most %v", g, seconds, limit)
		}
	}
}
