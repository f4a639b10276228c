package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/losses"
)

// LossError refuses a restore whose records the topics' settings would delete at once, or sooner than a protected topic did.
type LossError struct {
	// Losses each name a topic, a count, a setting and the remedy.
	Losses []string
}

func (e *LossError) Error() string {
	return "no records were restored, because the cluster would delete some of them too soon:\n  " +
		strings.Join(e.Losses, "\n  ") + "\nto restore anyway, give --accept-loss"
}

// A threat is a setting of the restored topic that may delete restored records.
type threat struct {
	setting, value string
	cut            losses.Cut
	// keeping is a value of the setting that keeps the records.
	keeping string
	// ordinary says that a recent backup loses only what its topic's own retention would have taken by now.
	ordinary bool
	// protects says that the topic is protected, and that the setting keeps less than it did.
	protects bool
}

// threats compares a backed-up topic with the settings that will be in effect for it.
func threats(t Topic, settings losses.Settings, backupAge time.Duration) (all []threat) {
	before := losses.State{Topics: map[string]losses.Settings{t.Name: t.settings()}}
	after := losses.State{Topics: map[string]losses.Settings{t.Name: settings}}
	for _, l := range losses.Between(before, after) {
		switch l.Setting {
		case "cleanup.policy":
			all = append(all, threat{setting: l.Setting, value: l.To, cut: l.Cut, keeping: l.From, protects: l.Protected})
		case "retention.ms", "retention.bytes":
			all = append(all, threat{setting: l.Setting, value: l.To, cut: l.Cut, keeping: "-1", protects: l.Protected})
		}
	}
	had := retentionMillis(t.settings())
	has := retentionMillis(settings)
	if had < 0 || has < had {
		return all
	}
	// The retention is no shorter, but time has passed. A topic in use always has records at the edge of its
	// retention, so refusing the first of those would refuse every restore.
	overdue := backupAge.Milliseconds() - (has - had)
	if overdue <= 0 {
		return all
	}
	return append(all, threat{
		setting:  "retention.ms",
		value:    fmt.Sprint(has),
		cut:      losses.Cut{Millis: has, Bytes: -1},
		keeping:  "-1",
		ordinary: overdue <= had/4,
	})
}

// checkLosses refuses a restore whose records would not stay, before anything is changed.
func (r *restorer) checkLosses(ctx context.Context) error {
	existing, err := r.src.topics(ctx)
	if err != nil {
		return fmt.Errorf("list topics: %w", err)
	}
	var topics []chosen
	for i, t := range r.topics {
		exists := existing.Has(t.into)
		r.topics[i].absent = !exists
		if !exists || len(existing[t.into].Partitions) == len(t.Partitions) { // makeTopics refuses the others
			topics = append(topics, r.topics[i])
		}
	}
	return r.refuseLosses(ctx, topics)
}

// checkOvertaken repeats checkLosses for the topics that a client has created since.
func (r *restorer) checkOvertaken(ctx context.Context) error {
	var topics []chosen
	for _, t := range r.topics {
		if t.absent {
			t.absent = false
			topics = append(topics, t)
		}
	}
	return r.refuseLosses(ctx, topics)
}

func (r *restorer) refuseLosses(ctx context.Context, topics []chosen) error {
	now := time.Now()
	defaults := sync.OnceValues(func() (losses.Settings, error) { return r.defaultSettings(ctx) })
	all := make(map[string]*exposure)
	for _, t := range topics {
		settings, err := r.settingsInEffect(ctx, t, defaults)
		if err != nil {
			return err
		}
		all[t.ID] = &exposure{threats: threats(t.Topic, settings, now.Sub(r.m.Created))}
	}
	err := r.eachOf(ctx, topics, func(ctx context.Context, t chosen, index int32) error {
		return r.countLosses(ctx, t, index, now, all[t.ID])
	})
	if err != nil {
		return err
	}
	var refusal LossError
	for _, t := range topics {
		e := all[t.ID]
		for i, threat := range e.threats {
			lost := e.lost[i]
			tolerated := threat.ordinary && lost < e.live
			goesSooner := threat.protects && e.live > 0
			switch {
			case lost == 0 && !goesSooner:
			case tolerated || r.opts.AcceptLoss:
				r.opts.Note(r.describeLoss(t, threat, lost, e.live))
			default:
				refusal.Losses = append(refusal.Losses, r.describeLoss(t, threat, lost, e.live)+"; to keep them, "+r.remedy(t, threat))
			}
		}
	}
	if len(refusal.Losses) > 0 {
		return &refusal
	}
	return nil
}

func (r *restorer) describeLoss(t chosen, threat threat, lost, live int64) string {
	value := config.Readable(threat.setting, threat.value)
	if lost == 0 {
		return fmt.Sprintf("topic %s is protected, but %s=%s keeps less than it had", t.into, threat.setting, value)
	}
	return fmt.Sprintf("topic %s loses up to about %d of %d records to %s=%s", t.into, lost, live, threat.setting, value)
}

func (r *restorer) remedy(t chosen, threat threat) string {
	_, given := r.opts.Config[threat.setting]
	switch {
	case !t.absent:
		return fmt.Sprintf("first run raftsman topic config set %s %s=%s", t.into, threat.setting, threat.keeping)
	case given && threat.setting == "cleanup.policy":
		return "leave out --config cleanup.policy"
	}
	return fmt.Sprintf("give --config %s=%s", threat.setting, threat.keeping)
}

// exposure sums up the offsets of a topic's partitions.
type exposure struct {
	threats []threat

	mu   sync.Mutex
	live int64         // had not expired at the time of the backup
	lost map[int]int64 // of those, by the index of the threat
}

// countLosses adds a partition to e, unless the restore leaves it as it is.
func (r *restorer) countLosses(ctx context.Context, t chosen, index int32, now time.Time, e *exposure) error {
	p := t.Partitions[index]
	if len(e.threats) == 0 || p.Batches == 0 {
		return nil
	}
	if !t.absent {
		s, err := r.target.state(ctx, t.into, index)
		if err != nil || s.Token == 0 && s.Next > 0 {
			return err
		}
	}
	times, err := r.timeline(ctx, t.Topic, index)
	if err != nil {
		return err
	}
	firstLive, err := times.firstYounger(ctx, retentionMillis(t.settings()), r.m.Created)
	if err != nil {
		return err
	}
	lost := make([]int64, len(e.threats))
	for i, threat := range e.threats {
		firstKept, err := times.firstYounger(ctx, threat.cut.Millis, now)
		if err != nil {
			return err
		}
		firstKept = max(firstKept, p.firstWithin(threat.cut.Bytes))
		lost[i] = max(firstKept-firstLive, 0)
	}
	e.add(p.End-firstLive, lost)
	return nil
}

func (e *exposure) add(live int64, lost []int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.lost == nil {
		e.lost = make(map[int]int64)
	}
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

// settingsInEffect returns those that a topic has in the cluster, or will have when the restore has created it.
func (r *restorer) settingsInEffect(ctx context.Context, t chosen, defaults func() (losses.Settings, error)) (losses.Settings, error) {
	if !t.absent {
		configs, err := r.describeTopic(ctx, t.into)
		return settingsOf(configs), err
	}
	inherited, err := defaults()
	if err != nil {
		return nil, err
	}
	settings := maps.Clone(inherited)
	maps.Copy(settings, r.config(t))
	return settings, nil
}

// defaultSettings asks which settings a new topic would get. It creates none.
func (r *restorer) defaultSettings(ctx context.Context) (losses.Settings, error) {
	probe := "raftsman-restore-probe-" + rand.Text()
	var validated kadm.CreateTopicResponses
	err := retry(ctx, func() (err error) {
		validated, err = r.src.adm.ValidateCreateTopics(ctx, 1, 1, nil, probe)
		return cmp.Or(err, validated.Error())
	})
	if err == nil && len(validated[probe].Configs) == 0 {
		err = errors.New("the user needs describe-configs on all topics")
	}
	if err != nil {
		return nil, fmt.Errorf("get the default settings of new topics: %w", err)
	}
	return settingsOf(slices.Collect(maps.Values(validated[probe].Configs))), nil
}

func settingsOf(configs []kadm.Config) losses.Settings {
	settings := losses.Settings{}
	for _, c := range configs {
		if c.Value != nil {
			settings[c.Key] = *c.Value
		}
	}
	return settings
}
