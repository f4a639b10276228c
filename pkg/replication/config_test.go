package replication

import (
	"net"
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

func TestNewDirectoriesSurvivePowerLoss(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMem()
	host, err := Open(Config{
		Dir: "/a/b/data", WALDir: "/c/d/wal", ClusterID: "c", NodeID: 1, Incarnation: "i", Listener: listener, Resolver: new(hosts),
		FS: disk, WALFileSize: 1 << 20, WALSizeLimit: 8 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	for _, dir := range []string{"/a/b/data/manifests", "/c/d/wal"} {
		if _, err := disk.Image(nil).Stat(dir); err != nil {
			t.Error(err)
		}
	}
}
