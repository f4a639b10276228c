package mirror_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

var errKilled = switchover.Refusal{Err: errors.New("the command was killed")}

// A drill has a primary and its standby. Both mirrors are named "a", and select the topic of that name.
type drill struct {
	t                *testing.T
	primary, standby *site
	end              int64
	killAt           switchover.Step // the driver ends instead of sending it
	sent             []func()        // repeats each step that has named a switch
}

func startDrill(t *testing.T) *drill {
	t.Parallel()
	d := &drill{t: t, primary: startSite(t, 1, nil), standby: startSite(t, 1, nil), end: 1}
	d.primary.create("a", "other")
	d.standby.mirror("a", d.primary)
	d.standby.status("a", `"copying":1`)
	return d
}

// drillSide implements switchover.Cluster.
type drillSide struct {
	d  *drill
	at *site
}

func (s drillSide) Switch(_ context.Context, name string, req switchover.Request) (got switchover.Site, _ error) {
	body, err := json.Marshal(req)
	send := func() []byte { return []byte(s.at.request(http.MethodPost, "/mirrors/"+name+"/switch", string(body))) }
	if s.at.must(body, err); req.Switch.ID != "" && req.Step != switchover.Cancel {
		s.d.sent = append(s.d.sent, func() { send() })
	}
	if req.Step == s.d.killAt {
		return got, errKilled
	}
	resp, refusal := send(), httpapi.Error{}
	if s.at.must(nil, errors.Join(json.Unmarshal(resp, &got), json.Unmarshal(resp, &refusal))); refusal.Text != "" {
		return got, switchover.Refusal{Err: errors.New(refusal.Text)}
	}
	return got, nil
}

func (s drillSide) Status(_ context.Context, name string) (m report.Mirror, err error) {
	err = json.Unmarshal([]byte(s.at.request(http.MethodGet, "/mirrors/"+name, "")), &m)
	return m, err
}

func (d *drill) driver(killAt switchover.Step) (context.Context, *switchover.Driver) {
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Minute)
	d.t.Cleanup(cancel)
	d.killAt = killAt
	return ctx, &switchover.Driver{
		Target: drillSide{d, d.standby}, Source: drillSide{d, d.primary}, Name: "a", ReverseName: "a",
		Accept: func(report.Loss) error { return nil }, Define: func(*cluster.Mirror) {}, Approve: func([]string) error { return nil }, Waiting: func(string) {}, Passed: func(string) {},
	}
}

// run expects an error with a text, or "<nil>".
func (d *drill) run(killAt switchover.Step, want string) switchover.Result {
	d.t.Helper()
	ctx, driver := d.driver(killAt)
	res, err := driver.Run(ctx)
	d.primary.must(nil, contains(err, want))
	return res
}

func (d *drill) cancel(killAt switchover.Step, want string) {
	d.t.Helper()
	ctx, driver := d.driver(killAt)
	_, err := driver.Cancel(ctx)
	d.primary.must(nil, contains(err, want))
}

func (d *drill) swap() { d.primary, d.standby = d.standby, d.primary }

func (d *drill) refuses(s *site) {
	d.t.Helper()
	if _, err := s.produce("a", 0); !errors.Is(err, kerr.PolicyViolation) {
		d.t.Fatalf("a producer got %v", err)
	}
}

// works delivers all earlier steps again. Only the primary must then take a record, and the standby must copy it.
func (d *drill) works() {
	d.t.Helper()
	for _, send := range d.sent {
		send()
	}
	d.primary.write("a", 0, d.end)
	d.end++
	testwait.True(d.t, "the copy", func() bool {
		ends, _ := d.standby.admin.ListEndOffsets(d.t.Context(), "a")
		return ends["a"][0].Offset == d.end
	})
	d.refuses(d.standby)
}

func TestSwitchContinuesAfterEachStep(t *testing.T) {
	d := startDrill(t)
	for i, step := range []switchover.Step{switchover.Prepare, switchover.Seal, switchover.Confirm, switchover.Reverse} {
		var offsets kadm.Offsets
		offset := d.end * int64(1-i%2) // every other one is a reset
		offsets.AddOffset("a", 0, offset, -1)
		d.primary.must(nil, d.primary.admin.CommitAllOffsets(t.Context(), "g", offsets))
		d.run(step, errKilled.Error())
		for range 2 {
			if res := d.run("", "<nil>"); res.Partitions != 1 || res.Halted+res.Sealed > 0 {
				t.Fatalf("%s: %+v", step, res)
			}
		}
		d.cancel("", "must stay sealed")
		d.swap()
		fetched, err := d.primary.admin.FetchOffsets(t.Context(), "g")
		if got, ok := fetched.Lookup("a", 0); err != nil || !ok || got.At != offset {
			t.Fatalf("%s: offset %+v, want %d: %v", step, got, offset, err)
		}
		d.works()
	}
}

func TestCancelledSwitchStaysCancelled(t *testing.T) {
	d := startDrill(t)
	d.cancel("", "<nil>")
	d.run(switchover.Confirm, errKilled.Error())
	d.refuses(d.primary)
	d.primary.write("other", 0, 1)
	if _, err := d.primary.admin.CreateTopic(t.Context(), 1, 1, nil, "another"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a matching topic was created: %v", err)
	}
	for _, s := range []*site{d.primary, d.standby} {
		s.post("a/pause", "", "a switch is under way")
		s.post("a/promote", `{"topics":["a"],"force":true}`, "a switch is under way")
		testwait.For(t, "the finding", func() error { return contains(s.request(http.MethodGet, "/health.json", ""), "mirror-switching") })
	}
	d.primary.post("a/delete", "", "refused")
	d.cancel(switchover.Unseal, errKilled.Error())
	d.refuses(d.primary)
	d.cancel("", "<nil>")
	d.works()

	// A resume cancels only the target's half, and the next run replaces the seal.
	d.run(switchover.Confirm, errKilled.Error())
	d.cancel(switchover.Unseal, errKilled.Error())
	d.run(switchover.Confirm, errKilled.Error())
	d.standby.post("a/resume", "", "resumed")
	d.run("", "<nil>")
	d.swap()
	d.works()
}

func TestSwitchIsRefusedBeforeTheSeal(t *testing.T) {
	d := startDrill(t)
	d.standby.post("a/switch", `{"step":"seal"}`, "needs the switch's id")
	d.standby.post("a/pause", "", "paused")
	d.run("", "the mirror is paused")
	d.standby.create("a2")
	d.primary.create("a2")
	d.standby.post("a/resume", "", "resumed")
	d.run("", "topic a2 has no copy here")
	d.swap()
	d.run("", "this cluster has no mirror a")
	d.swap()
	d.primary.key("mirrors/a", "absent")
	d.works()
}

func TestSwitchAfterAForcedPromotion(t *testing.T) {
	d := startDrill(t)
	d.primary.create("a-diverged")
	d.standby.status("a", `"copying":2`, `"copied":2`)
	d.run("", "<nil>")
	d.swap()
	d.works()
	d.standby.post("a/promote", `{"force":true}`, "promoting")
	d.standby.status("a", `"partition_states":{"promoted":2}`)
	d.primary.write("a-diverged", 0, 1)
	d.primary.create("a-late")

	d.swap()
	d.run("", "the source was promoted after this cluster")
	d.swap()
	if res := d.run("", "<nil>"); res.Partitions != 3 || res.Halted != 1 || res.Sealed != 1 || res.ReadOnlySeconds != nil {
		t.Fatalf("%+v", res)
	}
	d.swap()
	d.works()
	d.standby.post("a/promote", `{"topics":["a-late"],"force":true}`, "promoting")
	testwait.For(t, "the topic to be writable", func() error { _, err := d.standby.produce("a-late", 0); return err })
}
