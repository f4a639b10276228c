package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// LossError refuses a restore whose records or offsets the settings in effect would delete.
type LossError struct {
	// Losses each name what is lost, a setting and the remedy.
	Losses []string
}

func (e *LossError) Error() string {
	return "no records were restored, because the cluster would delete some of what the backup has too soon:\n  " +
		strings.Join(e.Losses, "\n  ") + "\nto restore anyway, give --accept-loss"
}

// A harm is one thing that a restore would lose.
type harm struct {
	text, remedy string
	// tolerated says that a note is enough.
	tolerated bool
}

// checkLosses refuses a restore whose records or offsets would not stay. It changes nothing.
func (r *restorer) checkLosses(ctx context.Context, topics []chosen, groups []Group) error {
	now := time.Now()
	exposures := make(map[string]*exposure)
	for _, t := range topics {
		threats := r.threats(t, now.Sub(r.m.Created))
		exposures[t.ID] = &exposure{threats: threats, lost: make([]int64, len(threats))}
	}
	err := r.eachOf(ctx, topics, func(ctx context.Context, t chosen, index int32) error {
		return r.countLosses(ctx, t, index, now, exposures[t.ID])
	})
	if err != nil {
		return err
	}
	var harms []harm
	for _, t := range topics {
		harms = append(harms, r.topicHarms(t, exposures[t.ID])...)
	}
	var refusal LossError
	for _, h := range append(harms, r.offsetHarms(groups)...) {
		if h.tolerated || r.opts.AcceptLoss {
			r.opts.Note(h.text)
		} else {
			refusal.Losses = append(refusal.Losses, h.text+"; to keep them, "+h.remedy)
		}
	}
	if len(refusal.Losses) == 0 {
		return nil
	}
	// That a topic has other records comes first, because no setting remedies it.
	if err := r.eachOf(ctx, topics, r.checkLeftAlone); err != nil {
		return err
	}
	return &refusal
}

func (r *restorer) topicHarms(t chosen, e *exposure) (all []harm) {
	for i, threat := range e.threats {
		lost := e.lost[i]
		setting := threat.setting + "=" + readable(threat.setting, threat.value)
		h := harm{remedy: r.remedy(t, threat)}
		switch {
		case threat.kind == expired && (lost == 0 || len(all) > 0):
			continue
		case threat.kind == expired:
			h.text = fmt.Sprintf("topic %s loses up to about %d of %d records, which had passed %s before the backup", t.into, lost, e.total, setting)
			h.tolerated = lost < e.total
		case lost > 0:
			h.text = fmt.Sprintf("topic %s loses up to about %d of %d records to %s", t.into, lost, e.live, setting)
			h.tolerated = threat.kind == ordinary && lost < e.live
		case threat.protects && e.live > 0:
			h.text = fmt.Sprintf("topic %s is protected, but %s keeps less than it had", t.into, setting)
		case threat.unchosen && e.live > 0:
			h.text = fmt.Sprintf("topic %s would lose its %d records sooner, because it has %s and had %s", t.into, e.live, setting, readable(threat.setting, threat.keeping))
		case threat.unchosen && t.keepsSettings() && t.isEmpty():
			h.text = fmt.Sprintf("topic %s would lose new records sooner, because it has %s and had %s", t.into, setting, readable(threat.setting, threat.keeping))
		default:
			continue
		}
		all = append(all, h)
	}
	return all
}

func (r *restorer) remedy(t chosen, threat threat) string {
	keeping := threat.setting + "=" + threat.keeping
	byHand := fmt.Sprintf("first run raftsman topic config set %s %s", t.into, keeping)
	wanted := merged(t.settings(), r.opts.Config)
	_, given := r.opts.Config[threat.setting]
	switch {
	case t.keepsSettings() && !t.isEmpty():
		return byHand
	case t.keepsSettings() && t.knows(threat.setting) && valueOf(wanted, threat.setting) != threat.value:
		return "give --overwrite-settings, or " + byHand
	case t.keepsSettings():
		return fmt.Sprintf("give --overwrite-settings --config %s, or %s", keeping, byHand)
	case given && threat.kind == stricter:
		return "leave out --config " + threat.setting
	}
	return "give --config " + keeping
}

// offsetHarms compares the offsets' retention. A backup that does not know it is taken to have had the default.
func (r *restorer) offsetHarms(groups []Group) (all []harm) {
	names := namesOf(slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return g.Share })) // those never expire
	if len(names) == 0 {
		return nil
	}
	state := func(minutes string) losses.State {
		return losses.State{Brokers: config.Brokers{{Source: config.StaticBroker, Values: losses.Settings{config.OffsetsRetention: minutes}}}}
	}
	def, _ := config.Broker(config.OffsetsRetention)
	had := "had"
	if r.m.OffsetsRetention == "" {
		had = "may have had"
	}
	for _, l := range losses.Between(state(cmp.Or(r.m.OffsetsRetention, def.Default)), state(r.nodes.offsetsRetention())) {
		all = append(all, harm{
			text: fmt.Sprintf("groups (%s) would lose their offsets sooner, because this cluster has %s=%s and the backed-up one %s %s",
				textio.Printable(someOf(names)), l.Setting, readable(l.Setting, l.To), had, readable(l.Setting, l.From)),
			remedy: fmt.Sprintf("first run raftsman cluster config set %s=%s, and unset it on nodes that have their own", l.Setting, l.From),
		})
	}
	return all
}

// exposure sums up the offsets of a topic's partitions.
type exposure struct {
	threats []threat

	mu    sync.Mutex
	total int64
	live  int64   // had not expired at the time of the backup
	lost  []int64 // of those, by the index of the threat; of all for the kind expired
}

// countLosses adds a partition to e, unless the restore leaves it as it is.
func (r *restorer) countLosses(ctx context.Context, t chosen, index int32, now time.Time, e *exposure) error {
	p := t.Partitions[index]
	leftAlone := t.existing != nil && t.leftAlone[index]
	if len(e.threats) == 0 || p.Batches == 0 || leftAlone {
		return nil
	}
	times, err := r.timeline(ctx, t.Topic, index)
	if err != nil {
		return err
	}
	firstLive := p.Start
	if !t.Mirrored { // nothing expires in a mirror's copy
		firstLive, err = times.firstYounger(ctx, retentionMillis(t.settings()), r.m.Created)
		if err != nil {
			return err
		}
	}
	lost := make([]int64, len(e.threats))
	for i, threat := range e.threats {
		firstKept, err := times.firstYounger(ctx, threat.cut.Millis, now)
		if err != nil {
			return err
		}
		firstKept = max(firstKept, p.firstWithin(threat.cut.Bytes))
		if threat.kind == expired {
			lost[i] = firstKept - p.Start
		} else {
			lost[i] = max(firstKept-firstLive, 0)
		}
	}
	e.add(p.End-p.Start, p.End-firstLive, lost)
	return nil
}

func (e *exposure) add(total, live int64, lost []int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.total += total
	e.live += live
	for i, n := range lost {
		e.lost[i] += n
	}
}

// firstWithin estimates the offset from which the records fit into a size. A negative one is no limit.
func (p Partition) firstWithin(bytes int64) int64 {
	if bytes < 0 || p.Bytes <= bytes {
		return p.Start
	}
	share := float64(bytes) / float64(p.Bytes)
	return p.End - int64(share*float64(p.End-p.Start))
}
