package mirror_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// setGroups sets the offsets in a/0 of consumer groups, and of share groups with "-share" after their names.
func (s *site) setGroups(at int64, names ...string) {
	s.t.Helper()
	client, offsets := s.Client(), kadm.Offsets{"a": {0: {Topic: "a", At: at, LeaderEpoch: -1}}}
	defer client.Close()
	for _, name := range names {
		s.must(nil, kadm.NewClient(client).CommitAllOffsets(s.t.Context(), name, offsets))
		s.must(nil, clientutil.SetShareOffsets(s.t.Context(), client, name+"-share", offsets))
	}
}

// hasGroups compares both groups of each NAME=OFFSET, where -1 is none.
func (s *site) hasGroups(want string) error {
	for _, one := range strings.Fields(want) {
		name, at, _ := strings.Cut(one, "=")
		consumer, err := s.admin.FetchOffsets(s.t.Context(), name)
		share := clientutil.ShareOffsets(s.t.Context(), s.admin, []string{name + "-share"})[name+"-share"]
		for _, offsets := range []kadm.OffsetResponses{consumer, share.At} {
			if o, ok := offsets.Lookup("a", 0); err != nil || share.Err != nil || ok && fmt.Sprint(o.At) != at || !ok && at != "-1" {
				return fmt.Errorf("want %s, got %v and %v: %v", one, consumer, share, err)
			}
		}
	}
	return nil
}

func (s *site) awaitGroups(want string) {
	s.t.Helper()
	testwait.For(s.t, "the offsets", func() error { return s.hasGroups(want) })
}

func (s *site) configureGroup(name, setting string, value *string) {
	s.t.Helper()
	group := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name}
	s.must(nil, group.Alter(s.t.Context(), s.Client(), map[string]*string{setting: value}, false))
}

func TestSwitchReplacesGroups(t *testing.T) {
	d := startDrill(t)
	a, b := d.primary, d.standby
	d.works()
	a.setGroups(2, "reset", "deleted")
	a.configureGroup("reset-share", config.ShareDeliveryLimit, new("3"))
	b.setGroups(1, "reader")
	b.awaitGroups("reset=2 deleted=2")
	a.setGroups(1, "reset")
	a.must(a.admin.DeleteGroups(t.Context(), "deleted", "deleted-share"))
	b.awaitGroups("reset=1 deleted=-1 reader=1")
	d.run("", "<nil>")
	d.swap()
	b.must(nil, b.hasGroups("reset=1 deleted=-1 reader=1"))
	b.key("config/groups/reset-share", `limit":"3"`)

	b.setGroups(0, "reset")
	b.configureGroup("reset-share", config.ShareDeliveryLimit, nil)
	a.awaitGroups("reset=0 reader=1")
	a.key("config/groups/reset-share", "absent")

	// The primary goes on after a forced promotion, and then returns as the standby.
	a.post("a/promote", `{"force":true}`, "promoting")
	a.status("a", `"partition_states":{"promoted":1}`)
	b.setGroups(2, "reset", "late")
	b.configureGroup("late-share", config.ShareDeliveryLimit, new("4"))
	d.run("", "<nil>")
	d.swap()
	b.setGroups(2, "reader", "new-reader")
	b.awaitGroups("reset=0 late=-1")
	b.key("config/groups/late-share", "absent")
	d.run("", "<nil>")
	b.must(nil, b.hasGroups("reset=0 late=-1 reader=2 new-reader=2"))
}

func TestShareSettingsFollowUnlessSetLocally(t *testing.T) {
	d := startDrill(t)
	a, b := d.primary, d.standby
	a.configureGroup("q", config.ShareDeliveryLimit, new("3"))
	b.key("config/groups/q", `limit":"3"`)
	b.configureGroup("q", config.ShareDeliveryLimit, new("3"))
	a.configureGroup("q", config.ShareDeliveryLimit, new("4"))
	a.configureGroup("q", config.ShareOffsetReset, new("earliest"))
	b.key("config/groups/q", `limit":"3"`, "earliest")
	b.status("a", "group-settings-differ")
	b.configureGroup("q", config.ShareDeliveryLimit, nil)
	b.key("config/groups/q", `limit":"4"`)
}

func TestOffsetsFollowWhileASourceNodeIsDown(t *testing.T) {
	t.Parallel()
	source, standby := startSite(t, 3, func(cfg *node.Config) { cfg.DrainTimeout = -1 }), startSite(t, 1, nil)
	source.must(source.admin.CreateTopic(t.Context(), 1, 3, nil, "a"))
	source.must(source.admin.CreateTopic(t.Context(), 3, 1, nil, "a-idle"))
	for index := range int32(3) {
		source.write("a-idle", index, 0)
	}
	source.write("a", 0, 0)
	source.setGroups(1, "old")
	standby.mirror("a", source)
	standby.awaitGroups("old=1")
	source.Stop(3)
	source.write("a", 0, 1)
	source.setGroups(2, "old", "new")
	standby.awaitGroups("old=2 new=2")
	standby.status("a", "is offline at the source")
}
