package broker

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestShareSettingsNeedTheirLevel(t *testing.T) {
	store, put := fixture.OwnStore(t)
	raise := func(level int) {
		put(store.Keys().Level(), cluster.Level{Level: level})
		testwait.True(t, "the level", func() bool { return store.View().Level.Level == level })
	}
	f := func(resource int8, kind config.OpKind, name string, want error) {
		t.Helper()
		c := backend.ConfigChange{Resource: backend.ConfigResource{Type: resource}, Change: config.Change{Ops: []config.Op{{Kind: kind, Name: name, Value: "3"}}}}
		if err := bareBroker(store).AlterConfigs(t.Context(), []backend.ConfigChange{c}, true)[0]; !errors.Is(err, want) {
			t.Errorf("%s %s: %v, want %v", kind, name, err, want)
		}
	}
	raise(featurelevel.ShareGroups - 1)
	f(backend.ConfigGroup, config.Set, config.ShareDeliveryLimit, kerr.UnsupportedVersion)
	f(backend.ConfigBroker, config.Set, "group.share.max.size", kerr.UnsupportedVersion)
	f(backend.ConfigGroup, config.Delete, config.ShareDeliveryLimit, nil)
	raise(featurelevel.ShareGroups)
	f(backend.ConfigGroup, config.Set, config.ShareDeliveryLimit, nil)
	f(backend.ConfigBroker, config.Set, "group.share.max.size", nil)
	f(backend.ConfigBroker, config.Set, "group.share.max.share.sessions", kerr.InvalidRequest)
}
