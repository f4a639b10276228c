package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
)

const modeInterval = 10 * time.Second

// watchModes reports to health the states that no job runs into by itself, and retries work that has no loop.
func (n *Node) watchModes(ctx context.Context) {
	c := &n.cfg
	var off []error
	if c.ScrubRate <= 0 {
		off = append(off, errors.New("--scrub-rate 0 leaves corruption undetected until it is read"))
	}
	if c.RaftStore == RaftStoreBoltDB && c.WALMaxAge > 0 {
		off = append(off, errors.New("--wal-max-age has no effect with --raft-store boltdb"))
	}
	jobs.Safeguard.Note(c.board, nil, errors.Join(off...))
	var etcdAccess etcdAccessWatch
	for pace.Sleep(ctx, modeInterval) == nil {
		jobs.EtcdOpen.Note(c.board, nil, etcdAccess.check(ctx, n))
		jobs.Loops.Report(c.board, nil, jobs.Failure{Err: n.Alive(), While: func() bool { return n.Alive() != nil }})
		jobs.FeatureLevel.Note(c.board, nil, fits(n.store.View()))
		jobs.EtcdAlarm.Note(c.board, nil, n.etcdAlarms(ctx))
		jobs.EtcdCert.Note(c.board, nil, n.etcd.CheckCertificate())
		c.board.Retry()
		for _, file := range []string{c.Security.JoinSecretFile, c.Security.GatewaySecretFile} {
			if file != "" && c.Security.Enabled {
				jobs.Secret.Note(c.board, file, seed.Secret(file).Check())
			}
		}
	}
}

// NoteReload tells health why changed settings are not in effect, or with nil that they are.
func (n *Node) NoteReload(err error) { jobs.Reload.Note(n.cfg.board, nil, err) }

// etcdAlarms reads a member's status, because listing the alarms is a write to etcd's log.
func (n *Node) etcdAlarms(ctx context.Context) error {
	if !n.store.Connected() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, modeInterval)
	defer cancel()
	// An outage has its own finding. If etcd denies the request, an alarm shows through the writes that fail.
	status, _ := etcdserverpb.NewMaintenanceClient(n.etcd.Client.ActiveConnection()).Status(ctx, &etcdserverpb.StatusRequest{})
	if alarms := slices.DeleteFunc(status.GetErrors(), func(e string) bool { return !strings.Contains(e, "alarm:") }); len(alarms) > 0 {
		return errors.New(strings.TrimSpace(slices.Min(alarms)))
	}
	return nil
}
