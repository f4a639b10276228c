package testcluster

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/raftsman/raftsman/internal/storage/vfs"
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
