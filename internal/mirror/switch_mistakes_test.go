package mirror_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestCancelFailsIfTheSourceStaysSealed(t *testing.T) {
	d := startDrill(t)
	d.run(switchover.Confirm, errKilled.Error())
	for range 2 { // before and after the target's half is cancelled
		ctx, driver := d.driver("")
		driver.ReverseName = "other"
		_, err := driver.Cancel(ctx)
		d.primary.must(nil, contains(err, "--reverse-name a"))
		d.cancel(switchover.Unseal, errKilled.Error())
	}
	d.primary.must(d.primary.etcd.Delete(t.Context(), prefix+"mirrors/a"))
	d.primary.status("a", "key-missing")
	d.cancel("", "is missing in etcd")
	d.run("", "<nil>")
	d.swap()
	d.works()
}

func TestCancelOfAForgottenSwitchNeedsAllLeaders(t *testing.T) {
	d := startDrill(t)
	d.standby.put("topics/a-offline", `{"topic_id":"11111111-1111-4111-8111-111111111111","partitions":1,"replication_factor":3,"mirror":{"name":"a","state":"mirrored"}}`)
	d.standby.status("a", "a-offline", "no leader")
	d.standby.post("a/switch", `{"step":"cancel","switch":{"id":"forgotten"}}`, "a-offline/0 may be promoted")
	d.cancel("", "<nil>")
}

func TestRetiredMirrorCannotSwitch(t *testing.T) {
	d := startDrill(t)
	d.run("", "<nil>")
	d.swap()
	ctx, driver := d.driver("")
	driver.ReverseName = "successor"
	d.primary.must(driver.Run(ctx))
	d.swap()
	d.primary.post("a/delete", "", "deleted")
	d.run("", "has copied no topics")
	d.primary.write("a", 0, 1)
}

func TestSwitchLeavesAWayBack(t *testing.T) {
	d, third := startDrill(t), startSite(t, 1, nil)
	third.create("ab")
	d.standby.mirror("ab", third)
	d.standby.status("ab", `"copying":1`)
	d.run("", "topic ab belongs to mirror ab")
	d.standby.put("mirrors/a", `{"exclude":"ab*"}`)
	d.standby.key("mirrors/a", "mirror_id")
	for range 2 {
		d.run("", "<nil>")
		d.swap()
		d.works()
	}
}

func TestSwitchAfterBothSidesWereOpened(t *testing.T) {
	d := startDrill(t)
	for _, step := range []switchover.Step{switchover.Confirm, switchover.Reverse} {
		ctx, driver := d.driver(step)
		if _, err := driver.Run(ctx); err == nil || driver.Writable() != (step == switchover.Reverse) {
			t.Fatalf("%s: writable %v: %v", step, driver.Writable(), err)
		}
	}
	d.primary.post("a/promote", `{"force":true}`, "promoting")
	d.primary.status("a", promoted(1))
	d.run("", "both clusters were made writable")
	d.primary.post("a/delete", "", "deleted")
	d.run("", "<nil>")
	d.swap()
	d.works()
}

func TestFailoverWithMetadataFromBeforeASwitch(t *testing.T) {
	t.Parallel()
	var dir string
	d := &drill{t: t, primary: startSite(t, 1, nil), standby: startSite(t, 1, func(c *node.Config) { dir = c.DataDir })}
	d.primary.create("a")
	d.standby.mirror("a", d.primary)
	d.standby.status("a", synced(1, 1))
	old := d.standby.get("topics/a")
	for range 2 {
		d.run("", "<nil>")
		d.swap()
	}
	d.standby.Stop(1)
	d.standby.must(nil, os.Remove(filepath.Join(dir, "view.json")))
	d.standby.put("topics/a", old)
	d.standby.Launch(1)
	d.standby.WaitReady(1)
	testwait.For(t, "the finding", func() error {
		return contains(d.standby.request("GET", "/health.json", ""), "the log has generation 1")
	})
	d.standby.status("a", `"copying":1`)
	d.standby.post("a/promote", `{"force":true}`, "promoting")
	testwait.For(t, "the topic to be writable", func() error { _, err := d.standby.produce("a", 0); return err })
}
