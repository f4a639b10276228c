package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestRemoteSettings(t *testing.T) {
	type remote = partition.RemoteSettings
	const on, off, week = "remote.storage.enable=true ", "remote.storage.enable=False remote.log.delete.on.disable=true", 7 * 24 * time.Hour
	live := cluster.View{Source: cluster.SourceEtcd, TieredStorage: cluster.TieredStorage{ID: "s"}}
	disk, broken, noStore, defaults := live, live, live, live
	disk.Source = cluster.SourceDisk
	broken.Broken = map[string]string{"topics/t": "invalid"}
	noStore.TieredStorage.ID = ""
	defaults.Configs = map[int32]cluster.BrokerConfig{0: {ModRevision: 1, Config: map[string]string{"log.local.retention.bytes": "7", "log.remote.copy.lag.ms": "1000"}}}
	check := func(v cluster.View, settings string, want remote) {
		t.Helper()
		set := make(map[string]string)
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			set[name] = value
		}
		v.Topics = cluster.TopicMapOf(map[string]cluster.Topic{"t": {Config: set}})
		r, before := &Manager{self: 1}, noStore
		before.Topics = v.Topics
		r.advance(&before)
		shared := r.sharedSettings("t")
		r.advance(&v)
		if got := shared.Get().Remote; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if got := r.Settings(&v, "unknown").Remote; got != (remote{}) {
			t.Errorf("an unknown topic has %+v", got)
		}
	}
	check(live, "local.retention.ms=5", remote{})
	check(noStore, on, remote{})
	check(live, on, remote{Enable: true, LocalTime: week, LocalBytes: -1, LagBytes: -1})
	check(defaults, on, remote{Enable: true, LocalTime: week, LocalBytes: 7, LagTime: time.Second, LagBytes: 7})
	check(disk, on+"retention.bytes=9 remote.copy.lag.ms=-1", remote{Enable: true, LocalTime: week, LocalBytes: 9, LagTime: week, LagBytes: 9})
	check(live, on+"retention.ms=-1 remote.copy.lag.ms=-1 remote.copy.lag.bytes=3", remote{Enable: true, LocalTime: -1, LocalBytes: -1, LagTime: -1, LagBytes: 3})
	check(live, on+"local.retention.ms=0 local.retention.bytes=0 remote.log.copy.disable=true", remote{Enable: true, CopyDisable: true})
	check(live, on+"local.retention.ms=soon remote.log.delete.on.disable=true", remote{Enable: true, LocalTime: week, LocalBytes: -1, LagBytes: -1})
	check(live, off, remote{Discard: true})
	check(disk, off, remote{})
	check(broken, off, remote{})
	check(live, "remote.storage.enable=false", remote{})
	check(live, "remote.log.delete.on.disable=true", remote{})
	check(live, "remote.storage.enable=ture remote.log.delete.on.disable=true", remote{})
}
