package backup

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/model/config"
)

// nameOmissions tells what the backup and the restore leave out, and returns it.
func (r *restorer) nameOmissions(groups []Group) []Omission {
	ofBackup := withoutNames(r.m.Omissions(), r.nodes.omissions())
	ofRestore := r.omissions(groups)
	for _, o := range ofBackup {
		r.opts.Omitted(o.Line("the backup", math.MaxInt))
	}
	for _, o := range ofRestore {
		r.opts.Omitted(o.Line("the restore", math.MaxInt))
	}
	for _, o := range withoutNames(r.nodes.omissions(), r.m.Omitted) {
		r.opts.Omitted(textio.Printable(fmt.Sprintf("this cluster keeps its %s: %s", o.Kind, strings.Join(o.Names, ", "))))
	}
	return slices.Concat(ofBackup, ofRestore)
}

// withoutNames returns the omissions without the names that others of the same kind have.
func withoutNames(omissions, others []Omission) (rest []Omission) {
	for _, o := range omissions {
		i := slices.IndexFunc(others, func(other Omission) bool { return other.Kind == o.Kind })
		if i < 0 || len(o.Names) == 0 {
			rest = append(rest, o)
			continue
		}
		names := slices.DeleteFunc(slices.Clone(o.Names), func(name string) bool { return slices.Contains(others[i].Names, name) })
		rest = append(rest, omit(o.Kind, names, o.Reason)...)
	}
	return rest
}

// omissions returns what the backup has, and the options leave out.
func (r *restorer) omissions(groups []Group) []Omission {
	topics := make(map[string]bool)
	for _, t := range r.m.Topics {
		topics[t.Name] = true
	}
	for _, t := range r.topics {
		delete(topics, t.Name)
	}
	others := make(map[string]bool)
	for _, g := range r.m.Groups {
		others[g.Group] = true
	}
	settings := r.m.groupSettings()
	for _, g := range slices.Concat(groups, r.configuredGroups(groups)) {
		delete(others, g.Group)
		delete(settings, g.Group)
	}
	reason := "they have no offsets in the selected topics"
	if r.opts.NoGroups {
		reason = "--no-groups"
	}
	return slices.Concat(
		omit("topics", slices.Collect(maps.Keys(topics)), "they were not selected"),
		omit("groups", slices.Collect(maps.Keys(others)), reason),
		omit(groupSettingsKind, slices.Collect(maps.Keys(settings)), reason),
	)
}

// nameDifferences tells of each setting in which restored topics will not be as they were.
func (r *restorer) nameDifferences() {
	topics := make(map[string][]string) // by difference
	for _, t := range r.topics {
		if !slices.Contains(t.leftAlone, false) && t.existing != nil {
			continue
		}
		for _, difference := range r.differences(t) {
			topics[difference] = append(topics[difference], t.into)
		}
	}
	for _, difference := range slices.Sorted(maps.Keys(topics)) {
		noun := "topics"
		if len(topics[difference]) == 1 {
			noun = "topic"
		}
		r.opts.Note(textio.Printable(fmt.Sprintf("%s %s: %s", noun, strings.Join(topics[difference], ", "), difference)))
	}
}

func (r *restorer) differences(t chosen) (all []string) {
	had, own := t.settings(), r.ownSettings(t)
	for _, name := range config.TopicNames() {
		was := valueOf(had, name)
		for _, defaults := range r.defaults {
			now := valueOf(merged(defaults, own), name)
			if now != was && t.knows(name) {
				all = append(all, fmt.Sprintf("%s is %s, and was %s%s", name, readable(name, now), readable(name, was), r.cause(t, name)))
			}
		}
		if value, pinned := t.pinned[name]; pinned && own[name] == value {
			all = append(all, fmt.Sprintf("%s stays %s as its own setting, because this cluster has another default", name, readable(name, value)))
		}
	}
	if t.replicas > 0 && t.replicas != t.ReplicationFactor {
		all = append(all, fmt.Sprintf("the replication factor is %d, and was %d", t.replicas, t.ReplicationFactor))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// cause explains a difference, unless the restore's options or another note do.
func (r *restorer) cause(t chosen, setting string) string {
	wanted, isOwn := r.config(t)[setting]
	existing, exists := t.existing[setting]
	switch {
	case t.keepsSettings() && wanted != existing:
		return "; a topic that exists keeps its settings, unless it is empty and you give --overwrite-settings"
	case !isOwn && !exists && len(config.Synonyms(setting)) > 0:
		return "; that is this cluster's default"
	}
	return ""
}

func readable(setting, value string) string { return cmp.Or(config.Readable(setting, value), `""`) }
