package debugcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cluster"
)

// groupFilter chooses raft groups by replica id, and partitions by name.
type groupFilter struct {
	groups []uint
	topics []string
	names  replicaNames
}

func (f *groupFilter) bind(cmd *cobra.Command) {
	cmd.Flags().UintSliceVar(&f.groups, "group", nil, "only these groups: a group's id is that of this node's replica")
	cmd.Flags().StringSliceVar(&f.topics, "topic", nil, "only these topics, or partitions as TOPIC/PARTITION; needs the data directory around the files")
}

// load finds the topics' names beside the paths.
func (f *groupFilter) load(paths []string) error {
	f.names = make(replicaNames)
	done := make(map[string]bool)
	for _, path := range paths {
		abs, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		f.names.read(abs, done)
	}
	if len(f.topics) > 0 && len(f.names) == 0 {
		return exitcode.Invalid(errors.New("--topic needs the node's data directory: no partitions/*/replica.json is near the files; use --group"))
	}
	return nil
}

// label says whose an item is.
type label struct {
	// Partition is the one chosen partition that the item concerns, or else its shard.
	Partition string `json:"partition,omitempty"`
	// Partitions are the chosen partitions of a shard that the item concerns, if there are several.
	Partitions []string `json:"partitions,omitempty"`
}

func (l label) text() string {
	const most = 3
	if n := len(l.Partitions); n > most {
		return fmt.Sprintf("%s,+%d", strings.Join(l.Partitions[:most], ","), n-most)
	}
	return cmp.Or(strings.Join(l.Partitions, ","), l.Partition, "-")
}

// choose labels an item that concerns some slots of a group, or without slots all of them.
func (f *groupFilter) choose(group uint64, slots ...uint32) (l label, wanted bool) {
	names := f.names[group]
	whole := len(f.groups)+len(f.topics) == 0 || slices.Contains(f.groups, uint(group)) || f.matches(names[0])
	if len(slots) == 0 {
		slots = slices.Sorted(maps.Keys(names))
	}
	var chosen []string
	for _, slot := range slots {
		if tp, ok := names[slot]; ok && !raftGroupOf(tp).IsShard() && (whole || f.matches(tp)) {
			chosen = append(chosen, nameOf(tp))
		}
	}
	if len(chosen) == 1 {
		return label{Partition: chosen[0]}, true
	}
	return label{nameOf(names[0]), chosen}, whole || len(chosen) > 0
}

func (f *groupFilter) matches(tp cluster.TopicPartition) bool {
	return tp.Topic != "" && (slices.Contains(f.topics, tp.Topic) || slices.Contains(f.topics, nameOf(tp)))
}

// nameOf is the form that --topic takes, also for a shard.
func nameOf(tp cluster.TopicPartition) string {
	if tp.Topic == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d", tp.Topic, tp.Partition)
}
