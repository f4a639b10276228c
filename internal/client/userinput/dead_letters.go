package userinput

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/config"
)

// DeadLetterTopic is a topic that a group is to use, with what is known of it and of the cluster.
type DeadLetterTopic struct {
	Name    string
	Missing bool
	// Settings are the topic's, and Cluster has those that are set for all nodes. Either is nil if it is
	// unknown, and then refuses nothing.
	Settings, Cluster map[string]string
}

// Check returns a config.Invalid if the topic would refuse letters, and so block the group at its first failed job.
func (t DeadLetterTopic) Check() error {
	if flaw := t.flaw(); flaw != "" {
		return config.Invalid(fmt.Sprintf("%.250q cannot be a dead-letter topic: %s", t.Name, flaw))
	}
	return nil
}

func (t DeadLetterTopic) flaw() string {
	prefix := t.prefix()
	mayBeCreated := t.Cluster == nil || config.Bool(t.Cluster[config.DeadLetterAutoCreate])
	switch {
	case !topicName.MatchString(t.Name) || t.Name == "." || t.Name == "..":
		return "a topic's name has only letters, digits, '.', '_' and '-'"
	case strings.HasPrefix(t.Name, "__"):
		return "its name must not start with '__'"
	case !strings.HasPrefix(t.Name, prefix):
		return fmt.Sprintf("its name must begin with %q; choose another, or change the cluster's %s", prefix, config.DeadLetterPrefix)
	case t.Missing && !mayBeCreated:
		return "it does not exist; create it first, with " + config.DeadLetterOptIn + "=true"
	case t.Missing, t.Settings == nil:
		return ""
	case !config.Bool(t.Settings[config.DeadLetterOptIn]):
		return "it does not accept dead letters; first set its " + config.DeadLetterOptIn + "=true"
	case slices.Contains(config.Items(t.Settings["cleanup.policy"]), "compact"):
		return "it is compacted, which would remove letters; choose another, or set its cleanup.policy=delete"
	}
	return ""
}

func (t DeadLetterTopic) prefix() string {
	if prefix, set := t.Cluster[config.DeadLetterPrefix]; set || t.Cluster == nil {
		return strings.TrimSpace(prefix)
	}
	def, _ := config.Broker(config.DeadLetterPrefix)
	return def.Default
}

// Unchecked says what Check could not know, or is empty.
func (t DeadLetterTopic) Unchecked() string {
	if t.Cluster != nil && (t.Missing || t.Settings != nil) {
		return ""
	}
	return fmt.Sprintf("it was not fully checked that topic %s takes dead letters, because you may not see its settings or the cluster's", t.Name)
}
