//go:build simulation

package operator

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// deletionProcedures need a torture.CloneSite with a store.
var deletionProcedures = []action{
	{"lose-objects", (*operator).loseObjects},
	{"revert-store", (*operator).revertStore},
	{"start-clone", (*operator).startClone},
	{"overtake-backup", (*operator).overtakeBackup},
}

// simulated is the state of the actions that only the simulation's sites support. Each field may be nil.
type simulated struct {
	impairable torture.ImpairableSite
	crowded    torture.CrowdedSite
	clones     torture.CloneSite
	expiry     *expiry
	sources    torture.MirrorSite
	mirror     *mirror
}

func (o *operator) addSimulatedActions() {
	if o.sources, _ = o.Site.(torture.MirrorSite); o.sources != nil {
		o.steps, o.procedures = slices.Concat(steps, mirrorSteps), slices.Concat(procedures, mirrorProcedures)
	}
	if o.clones, _ = o.Site.(torture.CloneSite); o.clones != nil {
		o.procedures = slices.Concat(o.procedures, deletionProcedures)
	}
	if o.impairable, _ = o.Site.(torture.ImpairableSite); o.impairable != nil {
		o.procedures = slices.Concat(o.procedures, impairmentProcedures(o.impairable))
	}
	o.crowded, _ = o.Site.(torture.CrowdedSite)
	if o.crowded != nil {
		o.procedures = slices.Concat(o.procedures, crowdedProcedures)
	}
}

func (o *operator) startSimulated(ctx context.Context) error {
	if o.clones == nil {
		return nil
	}
	return o.startExpiry(ctx)
}

func (o *operator) finishSimulated(ctx context.Context) (err error) {
	if o.mirror != nil {
		err = cmp.Or(o.promoteMirror(ctx), o.inspect(ctx))
	}
	if err == nil && o.expiry != nil {
		err = o.finishExpiry(ctx)
	}
	return err
}

// Close implements torture.Operator.
func (o *operator) Close() error {
	o.expiry.close()
	return o.removeSource()
}

func (o *operator) tierableCopies() []string {
	if o.mirror == nil {
		return nil
	}
	return []string{o.mirror.plain, o.mirror.transactional}
}

// expects reports whether a finding needs no remedy, because the inspection deletes its mirror.
func (o *operator) expects(f health.Finding) bool {
	return f.Kind == "mirror-late-records" && o.mirror != nil && o.mirror.forced
}

func (o *operator) belongsToDeletedMirror(key string) bool {
	return o.mirror == nil && (strings.HasPrefix(key, "mirrors/") || strings.HasPrefix(key, "topics/"+o.mirroredPrefix()))
}
