package operator

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// losses are what the operator knows to be permanently lost. Remedies that give up data need that.
type losses struct {
	nodes []int32
	disks bool // the newer state of reverted disks
	etcd  bool
	clone bool // it was stopped and discarded
}

// followRemedies asks every node for its health, and follows the remedies of the first that has
// problems. It returns those problems.
func (o *operator) followRemedies(ctx context.Context) (err error) {
	for _, n := range o.Nodes() {
		var report health.Report
		if err := o.Get(ctx, n, "/health.json", &report); err != nil {
			return err
		}
		for _, f := range report.Findings {
			if o.expects(f) {
				continue
			}
			// A step may fail, which health reports for an hour.
			if f.Severity != health.Info && f.Kind != "operation-failed" || f.Kind == "node-drained" || f.Kind == "partitions-moving" {
				err = errors.Join(err, fmt.Errorf("%s reports %s: %s (%s)", n, f.Kind, f.What, f.Do), o.follow(ctx, f, report.State))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var undrain = regexp.MustCompile(`when the maintenance is done: raftsman (node undrain \d+)`)

var claim = regexp.MustCompile(`claim the store.*: etcdctl put (\S+) (\S+)$`)

// follow runs the command in a finding's remedy, if its condition holds. Otherwise the remedy is to wait.
func (o *operator) follow(ctx context.Context, f health.Finding, state health.Severity) (err error) {
	says := func(command string) bool { return strings.Contains(f.Do, "raftsman "+command) }
	lost := slices.DeleteFunc(f.Nodes, func(n int32) bool { return !slices.Contains(o.losses.nodes, n) })
	switch {
	case undrain.MatchString(f.Do):
		return o.command(ctx, "%s", undrain.FindStringSubmatch(f.Do)[1])
	case claim.MatchString(f.Do) && o.losses.clone:
		etcd, _ := o.Etcd()
		put := claim.FindStringSubmatch(f.Do)
		_, err = etcd.Put(ctx, put[1], put[2])
	case says("cluster restore-metadata") && o.losses.etcd:
		return o.restoreMetadata(ctx)
	case says("cluster accept-rollback") && o.losses.disks:
		return o.command(ctx, "cluster accept-rollback --force")
	case says("partition recover") && len(o.losses.nodes) > 1:
		return o.recoverPartitions(ctx)
	case says("node decommission") && state != health.Broken:
		for _, n := range lost {
			err = errors.Join(err, o.command(ctx, "node decommission %d --yes --no-wait", n))
		}
	}
	return err
}
