package preflight

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

const tiered = "remote.storage.enable"

// A topic is one that the mirror would create.
type topic struct {
	name       string
	partitions int
	config     map[string]string // the source's
	bytes      *int64            // of one replica; nil is unknown
}

// selectTopics keeps the topics whose names are free, and checks their settings.
func (in *inspection) selectTopics(matching []source.Topic) {
	patterns := in.mirror.Topics
	if len(patterns) == 0 {
		patterns = []string{"*"}
	}
	for _, pattern := range patterns {
		one := cluster.Mirror{Topics: []string{pattern}}
		switch {
		case slices.ContainsFunc(matching, func(t source.Topic) bool { return one.Matches(t.Name) }):
		case len(in.mirror.Exclude) > 0:
			in.addf(report.Warning, "no-match", pattern, "this selects no topic: none at the source matches it, or --exclude covers them all")
		default:
			in.addf(report.Warning, "no-match", pattern, "no topic at the source matches this; patterns are not regular expressions, and the mirror's user needs describe on the topics")
		}
	}
	for _, t := range matching {
		if !in.nameIsFree(t) {
			continue
		}
		in.topics = append(in.topics, &topic{name: t.Name, partitions: int(t.Partitions), config: t.Config})
		in.checkSettings(t)
	}
}

// checkExclusions finds the patterns that exclude nothing, which may be mistyped.
func (in *inspection) checkExclusions(ctx context.Context) error {
	if len(in.mirror.Exclude) == 0 {
		return nil
	}
	all, err := source.List(ctx, in.client, cluster.Mirror{Topics: in.mirror.Topics})
	if err != nil {
		return err
	}
	for _, pattern := range in.mirror.Exclude {
		one := cluster.Mirror{Exclude: []string{pattern}}
		if !slices.ContainsFunc(all.Topics, func(t source.Topic) bool { return one.Excludes(t.Name) }) {
			in.addf(report.Warning, "no-match", pattern, "this excludes none of the selected topics; patterns are not regular expressions")
		}
	}
	return nil
}

func (in *inspection) nameIsFree(t source.Topic) bool {
	local, exists := in.View.Topics.Lookup(t.Name)
	switch {
	case exists && local.Mirror.Name == in.name && local.Mirror.TopicID == t.ID: // the mirror's key was lost
	case exists:
		in.addf(report.Error, "topic-exists", t.Name, "a topic with this name exists here, so it is not copied; delete the local topic, or leave it out with --exclude or --topics")
	default:
		err := in.View.Collision(t.Name)
		if err != nil {
			in.addf(report.Error, "topic-collides", t.Name, "%v; delete the local topic, or leave it out with --exclude or --topics", err)
		}
		return err == nil
	}
	return false
}

func (in *inspection) checkSettings(t source.Topic) {
	if errors.Is(t.Err, source.ErrChanging) {
		in.unchecked(t.Name, t.Err)
	} else if t.Err != nil {
		in.addf(report.Error, "topic-unreadable", t.Name, "%v", t.Err)
	}
	if most, _ := strconv.ParseInt(t.Config["max.message.bytes"], 10, 64); most > int64(in.LargestBatch) {
		in.addf(report.Warning, "batch-limit", t.Name, "max.message.bytes is %d, and this cluster stores batches of at most %d bytes; a larger one would halt its partition, so raise --wal-file-size on all nodes", most, in.LargestBatch)
	}
	if strings.EqualFold(t.Skipped[tiered], "true") {
		in.addf(report.Warning, "source-tiered", t.Name, "records in the source's tiered storage are copied too, but the sizes do not count them; plan more disk space, or add --config %s=true", tiered)
	}
}
