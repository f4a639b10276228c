package dashboard

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestGroupsAreChosenBeforeTheyAreLimited(t *testing.T) {
	now := time.Now()
	var listed []clientutil.ReportedGroup
	add := func(name, kind string, reports ...progress.Topic) {
		listed = append(listed, clientutil.ReportedGroup{Name: name, Type: kind, Reports: reports})
	}
	lost := func(ago time.Duration) progress.Topic {
		report := progress.Topic{Name: "jobs", Verdict: progress.KeepingUp}
		report.Lost.Dropped.Time = now.Add(-ago).UnixMilli()
		return report
	}
	for i := range 1010 {
		add(fmt.Sprintf("a%04d", i), clientutil.Classic, progress.Topic{Name: "quiet", Verdict: progress.KeepingUp, Lag: int64(i)})
	}
	add("stalled", clientutil.Consumer, progress.Topic{Name: "orders", Verdict: progress.Stalled}, progress.Topic{Name: "refunds", Verdict: progress.KeepingUp})
	add("expiring", clientutil.Classic, progress.Topic{Name: "refunds", Verdict: progress.CatchingUp, Expiring: 1})
	add("suspect", clientutil.Classic, progress.Topic{Name: "orders", Verdict: progress.Unknown, Suspect: true})
	add("slow", clientutil.Classic, progress.Topic{Name: "orders", Verdict: progress.FallingBehind})
	add("new", clientutil.Classic)
	add("drops", clientutil.Share, lost(time.Minute))
	add("dropped-once", clientutil.Share, lost(2*time.Hour))

	check := func(query, want string) {
		t.Helper()
		q, err := parseGroupQuery(httptest.NewRequest("GET", "/?"+query, nil))
		if err != nil {
			expect.That(err.Error()).Is(t, want)
			return
		}
		rows, total := q.page(new(viewer).groups(listed, q, now))
		names := []string{fmt.Sprint(total, ":")}
		for _, g := range rows {
			names = append(names, g.Name)
		}
		expect.That(strings.Join(names, " ")).Is(t, want)
	}
	check("kind=queue", "2: drops dropped-once")
	check("kind=group&count=5", "1015: stalled expiring suspect slow a0000")
	check("kind=group&first=1013", "1015: a1009 new")
	check("first=2000", "1017:")
	check("attention", "4: stalled expiring drops suspect")
	check("topic=refunds", "2: expiring stalled")
	check("filter=ORDERS+behind", "1: slow")
	check("sort=lag&count=2", "1017: a1009 a1008")
	check("sort=name&ascending&count=1", "1017: a0000")
	check("sort=size", `groups cannot be sorted by "size"`)
	check("kind=topic", "kind must be group or queue")
	check("count=101", "count must be a number from 1 to 100")
}
