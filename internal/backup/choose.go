package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Wanted is what somebody who names no backup is about to restore.
type Wanted struct {
	// Topics are names or patterns; none is all.
	Topics   []string
	NoGroups bool
	// Security asks for the security state instead of topics and groups.
	Security bool
}

// DoubtError says why the newest backup may not be the one that is wanted.
type DoubtError struct {
	Newest string
	// Doubts each name another backup, or say what the newest lacks.
	Doubts []string
}

func (e *DoubtError) Error() string {
	const most = 10
	lines := []string{"nothing was restored, because the newest backup may not be the right one:"}
	for _, doubt := range e.Doubts[:min(len(e.Doubts), most)] {
		lines = append(lines, "  "+doubt)
	}
	lines = append(lines, fmt.Sprintf("choose one from raftsman backup list; --id %s restores the newest as it is", e.Newest))
	return strings.Join(lines, "\n")
}

// Choose returns the id of the newest complete backup. It returns a DoubtError instead if that backup lacks
// something wanted, or if an older one may be the better source.
func Choose(ctx context.Context, place Place, want Wanted) (id string, err error) {
	newest, err := Find(ctx, place, "")
	if err != nil {
		return "", err
	}
	all, err := Describe(ctx, place)
	if err != nil {
		return "", err
	}
	var older []*Manifest
	var doubts []string
	for _, l := range slices.Backward(all) {
		switch {
		case !l.Complete || l.ID > newest.ID:
		case l.Manifest == nil && len(newest.Selection) > 0:
			doubts = append(doubts, fmt.Sprintf("--id %s may have other topics, and cannot be read: %v", l.ID, l.Err))
		case l.Manifest == nil:
		case l.ID == newest.ID:
			newest.Corrupt = l.Manifest.Corrupt
		default:
			older = append(older, l.Manifest)
		}
	}
	doubts = append(doubts, want.doubts(&newest, older)...)
	if len(doubts) > 0 {
		return "", &DoubtError{Newest: newest.ID, Doubts: doubts}
	}
	return newest.ID, nil
}

// Latest returns the id of the newest complete backup of each cluster and kind, newest first.
// It skips those that a later one of them covers, and manifests that cannot be read.
func Latest(ctx context.Context, place Place) (ids []string, err error) {
	all, err := Describe(ctx, place)
	var complete []*Manifest
	for _, l := range slices.Backward(all) {
		if l.Complete && l.Manifest != nil {
			complete = append(complete, l.Manifest)
		}
	}
	return uncovered(complete), err
}

// uncovered is Latest for backups that are sorted newest first.
func uncovered(backups []*Manifest) (ids []string) {
	latest := firstOfEachSeries(backups)
	for i, m := range latest {
		if !slices.ContainsFunc(latest[:i], m.coveredBy) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// coveredBy reports whether a later backup is whole, and has a newer state of all that m was to have.
func (m *Manifest) coveredBy(later *Manifest) bool {
	fewerTopics := len(m.Selection) == 0 && len(later.Selection) > 0
	lacksGroups := !m.NoGroups && later.NoGroups
	lacksSecurity := m.Security != nil && later.Security == nil
	narrower := fewerTopics || lacksGroups || lacksSecurity
	if !later.Whole() || later.ClusterID != m.ClusterID || narrower {
		return false
	}
	for _, name := range m.LeftOut {
		if !anySelects(later.Selection, name) {
			return false
		}
	}
	for _, t := range m.Topics {
		if _, has := later.topic(t.ID); !has {
			return false
		}
	}
	return true
}

// series is the same for backups that replace each other: those of one cluster and kind.
func (m *Manifest) series() string {
	return fmt.Sprintf("%q %q %t %t", m.ClusterID, slices.Sorted(slices.Values(m.Selection)), m.NoGroups, m.Security != nil)
}

func firstOfEachSeries(backups []*Manifest) (first []*Manifest) {
	seen := make(map[string]bool)
	for _, m := range backups {
		if series := m.series(); !seen[series] {
			seen[series] = true
			first = append(first, m)
		}
	}
	return first
}

// doubts compares the newest backup with the older ones, which are sorted newest first.
func (w Wanted) doubts(newest *Manifest, older []*Manifest) (doubts []string) {
	if lacking := w.lackingIn(newest); len(lacking) > 0 {
		doubts = append(doubts, "it lacks records of "+someOf(lacking))
		isWhole := func(m *Manifest) bool { return m.series() == newest.series() && len(w.lackingIn(m)) == 0 }
		if i := slices.IndexFunc(older, isWhole); i >= 0 {
			doubts = append(doubts, fmt.Sprintf("--id %s is older, and whole", older[i].ID))
		}
	}
	latest := firstOfEachSeries(older)
	vanished := w.vanished(newest, older)
	for _, other := range older {
		var advantage string
		if slices.Contains(latest, other) {
			advantage = w.advantage(other, newest)
		}
		if topics := vanished[other.ID]; advantage == "" && len(topics) > 0 {
			advantage = "has records of " + someOf(topics) + " from before a trim or a deletion"
		}
		if advantage != "" {
			doubts = append(doubts, fmt.Sprintf("--id %s %s", other.ID, advantage))
		}
	}
	return doubts
}

// vanished finds the wanted topics that were emptied, deleted or replaced before the newest backup. It returns them
// by the id of the last backup that has their records.
func (w Wanted) vanished(newest *Manifest, older []*Manifest) map[string][]string {
	if w.Security {
		return nil
	}
	current := make(map[string]Topic)
	for _, t := range newest.Topics {
		current[t.Name] = t
	}
	missesDeleted := len(w.Topics) > 0 || len(current) == 0
	vanished := make(map[string][]string)
	judged := make(map[string]bool) // by topic id
	for i, m := range older {
		for _, t := range m.Topics {
			wanted := m.ClusterID == newest.ClusterID && anySelects(w.Topics, t.Name)
			routinelyTrimmed := strings.HasSuffix(t.Name, "-repartition") // by Kafka Streams
			matters := wanted && !routinelyTrimmed
			if !matters || judged[t.ID] || !t.hasRecords() {
				continue
			}
			judged[t.ID] = true
			now, present := current[t.Name]
			deleted := !present && missesDeleted
			replaced := present && now.ID != t.ID
			emptied := present && !now.hasRecords() && !t.expiredBy(newest.Created, older[i:])
			if deleted || replaced || emptied {
				vanished[m.ID] = append(vanished[m.ID], t.Name)
			}
		}
	}
	return vanished
}

func (t Topic) hasRecords() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Start < p.End })
}

// expiredBy reports whether retention explains that the topic is empty at some time: a backup that is older
// than the retention by then had all of its records already.
func (t Topic) expiredBy(at time.Time, backups []*Manifest) bool {
	retention := retentionMillis(t.settings())
	sameEnd := func(a, b Partition) bool { return a.End == b.End }
	return retention >= 0 && slices.ContainsFunc(backups, func(m *Manifest) bool {
		then, _ := m.topic(t.ID)
		return at.Sub(m.Created).Milliseconds() >= retention && slices.EqualFunc(then.Partitions, t.Partitions, sameEnd)
	})
}

// lackingIn returns the wanted topics of which a backup is known to lack records.
func (w Wanted) lackingIn(m *Manifest) []string {
	if w.Security {
		return nil
	}
	topics := slices.Concat(m.LeftOut, m.Deleted)
	for _, p := range m.Missing {
		topics = append(topics, p.Topic)
	}
	for _, g := range slices.Concat(m.Gaps, m.Unrepaired, m.Corrupt) {
		topics = append(topics, g.Topic)
	}
	topics = slices.DeleteFunc(topics, func(name string) bool {
		hasOffsets := name == offsetsTopic && !w.NoGroups
		return !hasOffsets && !anySelects(w.Topics, name)
	})
	slices.Sort(topics)
	return slices.Compact(topics)
}

// advantage says what an older backup has that is wanted, and that the newest may lack. It is empty if there is nothing.
func (w Wanted) advantage(older, newest *Manifest) string {
	sameCluster := older.ClusterID == newest.ClusterID
	if w.Security {
		if older.Security == nil || sameCluster && newest.Security != nil {
			return ""
		}
		return "has the security state of cluster " + older.ClusterID
	}
	had, has := w.ends(older), w.ends(newest)
	if !sameCluster && len(had) > 0 {
		return fmt.Sprintf("is of cluster %s, and the newest of cluster %s", older.ClusterID, newest.ClusterID)
	}
	var absent, shorter []string
	for name, end := range had {
		now, present := has[name]
		// A topic that the cluster has deleted is not missed, unless it is asked for or nothing else is left.
		missed := !anySelects(newest.Selection, name) || len(w.Topics) > 0 || len(has) == 0
		if !present && missed {
			absent = append(absent, name)
		}
		if present && now < end {
			shorter = append(shorter, name)
		}
	}
	switch {
	case len(absent) > 0:
		return "also has " + someOf(absent)
	case len(shorter) > 0:
		return "has higher offsets of " + someOf(shorter) + ", from before a deletion or a recovery"
	case len(had) > 0 && newest.NoGroups && !w.NoGroups && len(older.Groups) > 0:
		return "also has group offsets"
	case len(had) > 0 && newest.NotAtomic() != "" && older.NotAtomic() == "":
		return "is atomic, and the newest may have a part of a transaction"
	}
	return ""
}

// ends returns the sum of the partitions' end offsets for each wanted topic.
func (w Wanted) ends(m *Manifest) map[string]int64 {
	ends := make(map[string]int64)
	for _, t := range m.Topics {
		if !anySelects(w.Topics, t.Name) {
			continue
		}
		for _, p := range t.Partitions {
			ends[t.Name] += p.End
		}
	}
	return ends
}

// anySelects reports whether one of the patterns matches a topic. No patterns select all.
func anySelects(patterns []string, topic string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool { return selects(pattern, topic) })
}

// someOf names the first few topics.
func someOf(topics []string) string {
	const most = 5
	slices.Sort(topics)
	if len(topics) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(topics[:most], ", "), len(topics)-most)
	}
	return strings.Join(topics, ", ")
}
