package replication

import (
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestConfig(t *testing.T) {
	valid := Config{Dir: "/d", ClusterID: "c", NodeID: 1, Incarnation: "i", Listener: noListener{}, Resolver: new(hosts), FS: vfs.NewMem()}
	must(t, valid.Validate())
	for _, spoil := range []func(*Config){
		func(c *Config) { c.Dir = "" }, func(c *Config) { c.ClusterID = "" }, func(c *Config) { c.NodeID = 0 },
		func(c *Config) { c.Incarnation = "" }, func(c *Config) { c.Listener = nil }, func(c *Config) { c.Resolver = nil },
		func(c *Config) { c.Store = "x" }, func(c *Config) { c.LeaderLease = -1 },
		func(c *Config) { c.HeartbeatTimeout = -1 }, func(c *Config) { c.ElectionTimeout = -1 },
	} {
		c := valid
		spoil(&c)
		fails(t, c.Validate())
	}
	var c Config
	c.setDefaults()
	c.OnFatal(nil)
	equal(t, tuple(c.Store, c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease, c.CommitTimeout, c.PingInterval, c.PingTimeout, c.CatchUpPinTime), "[boltdb 40s 40s 2s 3m0s 150ms 1s 15m0s]")
	equal(t, tuple(c.SnapshotBytes, c.TrailingBytes, c.WALFileSize, c.WALSizeLimit, c.CatchUpRate, c.CatchUps, c.CatchUpPinBytes), []int64{64 << 20, 16 << 20, 64 << 20, 1 << 30, 100 << 20, 2, 4 << 30})
}
