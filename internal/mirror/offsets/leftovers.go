package offsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// A leftover is a local group with offsets that the source lacks, and that no client here has set.
type leftover struct {
	local  holdings
	denied time.Time // when the source last refused to describe it
}

// removeLeftovers says why some may remain that a later round can remove. Groups with members keep theirs.
func (f *Follower) removeLeftovers(ctx context.Context, adm *kadm.Client, r *round) error {
	groups, err := f.list(ctx, r.name)
	msg, last := r.message(), f.leftovers
	f.leftovers = map[string]leftover{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		l, c := last[name], commit{Group: []byte(name), Share: groups[name].Share, Remove: true}
		for _, p := range r.surplus(groups[name]) {
			if e, ok := r.entry(p, l.local); ok {
				c.Offsets = append(c.Offsets, e)
			}
		}
		if len(c.Offsets) == 0 {
			continue
		}
		if f.now().Sub(l.denied).Abs() >= refusalPause {
			switch failed := confirmAbsent(ctx, adm, c); {
			case failed == nil:
				msg.Commits = append(msg.Commits, c)
			case errors.Is(failed, kerr.GroupAuthorizationFailed):
				l.denied = f.now()
			default:
				err = fmt.Errorf("group %s: %w", name, failed)
			}
		}
		f.leftovers[name] = l
	}
	if len(msg.Commits) == 0 {
		return err
	}
	outcomes := f.deliver(ctx, msg)
	for _, c := range msg.Commits {
		o := outcomeOf(outcomes, c)
		f.leftovers[string(c.Group)] = leftover{local: c.after(o, true)}
		if o.Code != 0 && o.Code != kerr.PolicyViolation.Code { // dead letters that wait here are kept
			r.retry, err = r.retry || c.surprised(o), fmt.Errorf("group %s: %s", c.Group, explain(o.Code))
		}
	}
	return err
}

// surplus returns the running partitions in which only this cluster has an offset of a group that is not
// its own reader, and has not moved here with other topics. A share group's state can be removed only from whole topics.
func (r *round) surplus(g localGroup) (all []partition) {
	if g.Own || g.Elsewhere && !r.switched() {
		return nil
	}
	there := r.groups[string(g.Name)].offsets
	for topic, indexes := range g.Topics {
		var some []partition
		for _, index := range indexes {
			p := partition{topic, index}
			if _, has := there[p]; !has && r.runs(p) {
				some = append(some, p)
			}
		}
		if !g.Share || len(some) == len(indexes) {
			all = append(all, some...)
		}
	}
	slices.SortFunc(all, partition.compare)
	return all
}

// confirmAbsent asks a group's coordinator at the source. A listing is no evidence, because it leaves out the
// groups that ACLs hide, and those whose coordinator is moving.
func confirmAbsent(ctx context.Context, adm *kadm.Client, c commit) (err error) {
	var there kadm.OffsetResponses
	if name := string(c.Group); c.Share {
		got := clientutil.ShareOffsets(ctx, adm, []string{name})[name]
		there, err = got.At, got.Err
	} else if there, err = adm.FetchOffsets(ctx, name); errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	for _, e := range c.Offsets {
		if o, ok := there.Lookup(e.Topic, e.Partition); ok && (o.Err != nil || o.At >= 0) {
			return cmp.Or(o.Err, errors.New("its offsets have changed since the groups were listed"))
		}
	}
	return err
}
