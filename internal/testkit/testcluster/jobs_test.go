package testcluster

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestStalledJobsShowOnEveryNode(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	c := Start(t, 3, func(cfg *node.Config) {
		id := cfg.NodeID
		cfg.SegmentBytes = 1 << 20
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if id == 2 && broken.Load() && (op == vfs.OpCreate && strings.Contains(name, "view") || op == vfs.OpRemove && filepath.Ext(name) == ".log") {
				return syscall.EPERM
			}
			return nil
		})
	})
	broken.Store(true)
	fill(t, c.Client(), "t", 0, 60)
	_, err := c.admin(t).DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: 50}}.Offsets())
	mustSucceed(t, err)
	c.awaitFinding(t, 1, "job-stalled", "on node 2, state that a restart needs cannot be saved")
	c.awaitFinding(t, 1, "job-stalled", "on node 2, obsolete segments stay on the disk")
	c.awaitFinding(t, 3, "job-stalled", syscall.EPERM.Error())
	broken.Store(false)
	c.awaitHealthy(t, 1)
}

func TestEtcdAlarmDegradesAndAModeDoesNot(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	etcd := etcdserverpb.NewMaintenanceClient(c.Etcd.Client(t).ActiveConnection())
	alarm := func(action etcdserverpb.AlarmRequest_AlarmAction) {
		_, err := etcd.Alarm(t.Context(), &etcdserverpb.AlarmRequest{Action: action, MemberID: 1, Alarm: etcdserverpb.AlarmType_NOSPACE})
		mustSucceed(t, err)
	}
	alarm(etcdserverpb.AlarmRequest_ACTIVATE)
	c.awaitFinding(t, 1, "job-stalled", "alarm:NOSPACE")
	alarm(etcdserverpb.AlarmRequest_DEACTIVATE)
	c.awaitFinding(t, 1, "fallback-active", "--scrub-rate")
	c.awaitHealthy(t, 1)
}

func TestUnusedStoreThatCannotBeSetUpIsReported(t *testing.T) {
	t.Parallel()
	var store *faulty.Store
	s := startTiered(t, 1, func(cfg *node.Config) {
		store = faulty.Wrap(cfg.ObjectStore)
		store.Set(faulty.Faults{Ops: faulty.Write, Down: true})
		cfg.ObjectStore = store
	})
	s.awaitFinding(t, 1, "fallback-active", "cannot be set up")
	s.awaitHealthy(t, 1)
	store.Heal()
	testwait.True(t, "the finding to end", func() bool { return !strings.Contains(s.Cluster.read(t, 1, "/health.json"), "cannot be set up") })
}

func TestLeftoverMarkerIsReportedAndRemoved(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	o := startOperated(t, 2, func(cfg *node.Config) {
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if broken.Load() && op == vfs.OpRemoveAll && filepath.Ext(name) == ".freed" {
				return syscall.EPERM
			}
			return nil
		})
	})
	o.run(1, "topic create t --partitions 1 --replication-factor 2", 0)
	o.awaitHealthy(t, 1)
	o.run(1, "topic alter t --replication-factor 1", 0)
	testwait.True(t, "a removed replica", func() bool {
		return strings.Contains(o.Member(1).Node.Status()+o.Member(2).Node.Status(), "holds 0 ")
	})
	broken.Store(true)
	_, err := o.admin(t).DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)
	o.awaitFinding(t, 1, "fallback-active", "no longer needed")
	broken.Store(false)
	testwait.True(t, "the finding to end", func() bool { return !strings.Contains(o.Cluster.read(t, 1, "/health.json"), "no longer needed") })
}

func TestMarkerBehindACutLinkIsReported(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	r := transacting{t, c, nil, "t", c.admin(t)}
	_, err := r.adm.CreateTopic(t.Context(), 3, 1, nil, "t") // no leadership can move
	mustSucceed(t, err)
	p := r.producer(kgo.TransactionTimeout(10 * time.Second))
	r.begin(p, "open")
	coordinator := r.adm.FindTxnCoordinators(t.Context(), "t")["t"].NodeID
	leader := coordinator%3 + 1
	c.Network.Cut(coordinator, leader)
	c.awaitFinding(t, leader, "link-down", "")
	pass(t, 40*time.Second)
	c.awaitFinding(t, coordinator, "job-stalled", "does not take the marker")
	c.awaitFinding(t, leader%3+1, "job-stalled", "does not take the marker")
	c.Network.Heal(coordinator, leader)
	c.awaitHealthy(t, coordinator)
}
