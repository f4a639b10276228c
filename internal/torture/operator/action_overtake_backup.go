//go:build simulation

package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// overtakeBackup shortens a topic's retention during a slow backup. The backup must have every record that
// it does not report as missing, and pruning must leave a whole one.
func (o *operator) overtakeBackup(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*o.Timeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "raftsman-operator-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	t := o.newTopic(o.TopicPrefix + "-overtaken")
	t.partitions, t.deleting = 1, true // the inspection deletes it
	client, err := o.producer(ctx)
	if err = cmp.Or(err, o.command(ctx, "topic create %s -p 1 -r 3 -c segment.bytes=1048576", t.name), o.exercise(ctx, t)); err != nil {
		return err
	}
	whole, err := o.slowBackup(ctx, dir, t)
	if err = cmp.Or(err, t.writeFlood(ctx, client, floodRecords)); err != nil {
		return err
	}
	pause, shortened := time.Duration(3+o.rnd.IntN(10))*time.Second, make(chan error)
	go func() {
		shortened <- cmp.Or(pace.Sleep(ctx, pause), o.command(ctx, "topic alter %s -c retention.bytes=1048576 --accept-loss", t.name))
	}()
	overtaken, err := o.slowBackup(ctx, dir, t)
	if err = cmp.Or(err, <-shortened); err != nil {
		return err
	}
	if overtaken.Whole {
		whole = overtaken
	} else {
		o.Record("backup with gaps", "", nil)
	}
	_, pruned := o.Command(ctx, "backup", "prune", dir, "--keep-last", "1", "--yes")
	_, verified := o.Command(ctx, "backup", "verify", dir, "--id", whole.ID)
	return cmp.Or(pruned, violates(successIsWhole, verified), o.restoreReported(ctx, dir, t, overtaken))
}

func (o *operator) slowBackup(ctx context.Context, dir string, t *topic) (r backupReport, err error) {
	out, err := o.runAt(ctx, o.Site, "backup", "create", dir, t.name, "--no-groups", "--rate", "300000", "--accept-loss", "-o", "json")
	err = cmp.Or(err, json.Unmarshal(out, &r))
	return r, err
}

// restoreReported restores a topic, which must have exactly the records that its backup has reported.
func (o *operator) restoreReported(ctx context.Context, dir string, t *topic, r backupReport) error {
	restored := o.newTopic(t.name + "-restored")
	restored.partitions, restored.records, restored.deleting = 1, maps.Clone(t.records), true
	for _, gap := range r.Gaps {
		maps.DeleteFunc(restored.records, func(at position, _ string) bool { return !r.Whole && gap.First <= at.offset && at.offset < gap.Next })
	}
	if err := o.run(ctx, "backup", "restore", dir, "--id", r.ID, "--no-groups", "--config", "retention.bytes=-1", "--rename", t.name+"="+restored.name); err != nil {
		return err
	}
	if err := o.exercise(ctx, restored); err != nil {
		return violation{successIsWhole, fmt.Errorf("the backup reported %+v: %w", r, err)}
	}
	return nil
}
