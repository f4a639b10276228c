package broker

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
)

// verdictWait is how long a change of the replication factor waits for the controller to
// accept or refuse it.
const verdictWait = 5 * time.Second

// alterFactor handles a change that names config.ReplicationFactor, by asking for the operation.
// is reports whether it was one.
func (b *Broker) alterFactor(ctx context.Context, c backend.ConfigChange, validateOnly bool) (is bool, err error) {
	i := slices.IndexFunc(c.Ops, func(e config.Op) bool { return e.Name == config.ReplicationFactor })
	if i < 0 || c.Resource.Type != backend.ConfigTopic {
		return false, nil
	}
	if len(c.Ops) > 1 || c.Replace || c.Ops[i].Kind != config.Set {
		return true, backend.Errorf(kerr.InvalidConfig, "%s can only be set, with IncrementalAlterConfigs, and not together with other configurations.", config.ReplicationFactor)
	}
	v := b.Store.View()
	if _, ok := v.Topics.Lookup(c.Resource.Name); !ok {
		return true, kerr.UnknownTopicOrPartition
	}
	factor, err := strconv.ParseInt(strings.TrimSpace(c.Ops[i].Value), 10, 16)
	if nodes := b.known(v); err != nil || factor < 1 || int(factor) > nodes {
		return true, backend.Errorf(kerr.InvalidReplicationFactor, "Replication factor %.20q: use 1 to %d, the number of nodes.", c.Ops[i].Value, nodes)
	}
	if validateOnly {
		return true, nil
	}
	op := cluster.Op{Kind: cluster.OpReplicationFactor, Topic: c.Resource.Name, ReplicationFactor: int16(factor)}
	id := cluster.NewOpID(op)
	if err := b.Store.CreateOp(ctx, id, op); err != nil {
		return true, b.clusterError(err)
	}
	ctx, cancel := context.WithTimeout(ctx, verdictWait)
	defer cancel()
	v, err = b.Store.WaitFor(ctx, func(v *cluster.View) bool { return v.Ops[id].State == cluster.OpRunning || v.Ops[id].State.Final() })
	if err == nil && v.Ops[id].State == cluster.OpRefused {
		return true, backend.Errorf(kerr.InvalidReplicationFactor, "%s", v.Ops[id].Reason)
	}
	return true, nil
}
