package broker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
)

// checkUnreserved refuses the automatic creation of a topic that a mirror may still create. Clients retry.
// It refuses any creation of a topic that a switch would have to seal.
func checkUnreserved(v *cluster.View, spec backend.CreateTopicSpec) error {
	if v.MirrorLevel() != nil {
		return nil
	}
	for name, m := range v.Mirrors {
		if m.Sealing() && m.Matches(spec.Name) && !spec.Automatic && v.Topics.Get(spec.Name).ID == "" {
			return backend.Errorf(kerr.PolicyViolation, "Topic %s matches mirror %s, whose topics are sealed for a switch: create it on the new primary.", spec.Name, name)
		}
		if spec.Automatic && !m.Promoted && m.Matches(spec.Name) {
			return backend.Errorf(kerr.UnknownTopicOrPartition, "Topic %s matches mirror %s, so it is not created automatically: create it at the source, or explicitly here.", spec.Name, name)
		}
	}
	return nil
}

// MirrorHold implements backend.Administration.
func (b *Broker) MirrorHold(topic string) (h tagged.MirrorHold) {
	v := b.Store.View()
	t, exists := v.Topics.Lookup(topic)
	if t.Mirror.Active() {
		overrides := v.Mirrors[t.Mirror.Name].Config
		return tagged.MirrorHold{Mirror: t.Mirror.Name, Settings: slices.DeleteFunc(slices.Clone(config.TopicNames()), func(name string) bool {
			_, overridden := overrides[name]
			return !overridden && !config.Mirrored(name)
		})}
	}
	for _, name := range slices.Sorted(maps.Keys(v.Mirrors)) {
		if m := v.Mirrors[name]; !exists && !m.Promoted && m.Matches(topic) {
			return tagged.MirrorHold{Mirror: name}
		}
	}
	return h
}

// keepMirrored refuses a change that the topic's mirror would overwrite. If next replaces all settings, it
// adds the mirror's settings that are left out.
func keepMirrored(v *cluster.View, t cluster.Topic, replace bool, next map[string]string) error {
	if !t.Mirror.Active() {
		return nil
	}
	for _, name := range config.TopicNames() {
		_, overridden := v.Mirrors[t.Mirror.Name].Config[name]
		switch value, set := next[name]; {
		case value == t.Config[name], !overridden && !config.Mirrored(name):
		case replace && !set:
			next[name] = t.Config[name]
		case overridden:
			return config.Invalid(fmt.Sprintf("Mirror %s sets %s: run raftsman mirror set %[1]s --config %[2]s=VALUE", t.Mirror.Name, name))
		default:
			return config.Invalid(fmt.Sprintf("Mirror %s copies %s: change it at the source, or run raftsman mirror set %[1]s --config %[2]s=VALUE", t.Mirror.Name, name))
		}
	}
	return nil
}
