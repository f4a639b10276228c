package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
)

// storeWait bounds how long a request waits for nodes that have just started to read the store's marker.
const storeWait = 8 * time.Second

// tieringRules validate the settings of tiered storage in one request.
type tieringRules struct {
	b         *Broker
	available func() error // says why no topic can become tiered
}

func (b *Broker) tieringRules(ctx context.Context) tieringRules {
	return tieringRules{b, sync.OnceValue(func() error { return b.awaitStore(ctx) })}
}

func (b *Broker) awaitStore(ctx context.Context) error {
	v := b.Store.View()
	if system, _ := b.configs(v).Broker(config.RemoteSystem); !config.Bool(system.Value) {
		return fmt.Errorf("node %d has no tiered storage: start every node with the same --tiered-storage, or remove the setting", b.Self)
	}
	if err := v.TieringLevel(); err != nil {
		return err
	}
	ctx, cancel := dial.WithTimeout(ctx, storeWait)
	defer cancel()
	err := v.StoreAgreed()
	_, _ = b.Store.WaitFor(ctx, func(v *cluster.View) bool { // after a timeout, err names the node
		err = v.StoreAgreed()
		return !errors.Is(err, cluster.ErrStorePending)
	})
	return err
}

// apply refuses a topic's next configuration with a config.Invalid. If that disables tiering by leaving
// the setting out, apply adds the explicit false that partitions need to delete anything.
func (r tieringRules) apply(name string, t cluster.Topic, next map[string]string) error {
	v := r.b.Store.View()
	brokers := r.b.configs(v)
	switch {
	case config.Tiered(next) && !config.Tiered(t.Config):
		if backend.InternalTopic(name) {
			return config.Invalid("The internal topic " + name + " cannot be tiered")
		}
		if err := r.available(); err != nil {
			return config.Invalid(fmt.Sprintf("Invalid value true for configuration %s: %v", config.RemoteStorage, err))
		}
		return cmp.Or(brokers.TieredConflicts(next)...)
	case !v.IsTiered(t):
		return nil
	case config.Tiered(next):
		return newConflict(brokers.TieredConflicts(t.Config), brokers.TieredConflicts(next))
	case !config.Bool(next[config.DeleteOnDisable]):
		return config.Invalid("Disabling " + config.RemoteStorage + " deletes the records that are only in tiered storage: confirm that with " +
			config.DeleteOnDisable + "=true, or keep them and stop uploads with remote.log.copy.disable=true")
	}
	next[config.RemoteStorage] = "false"
	return nil
}

// checkTieredDefaults refuses broker defaults that a tiered topic would inherit and could not set itself.
func checkTieredDefaults(v *cluster.View, old, next config.Brokers) error {
	for name, t := range v.Topics.All() {
		if !v.IsTiered(t) {
			continue
		}
		if err := newConflict(old.TieredConflicts(t.Config), next.TieredConflicts(t.Config)); err != nil {
			return config.Invalid(fmt.Sprintf("The tiered topic %s would inherit this default. %v", name, err))
		}
	}
	return nil
}

// newConflict ignores the conflicts that an earlier version or etcdctl has left, so that other settings can be changed.
func newConflict(old, next []error) error {
	return cmp.Or(slices.DeleteFunc(next, func(err error) bool { return slices.Contains(old, err) })...)
}
