//go:build simulation

package simulation

import (
	"context"
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"

	metadata "github.com/raftsman/raftsman/internal/cluster"
)

// countSplits counts the splits and merges that finish until stop is called.
func (e *etcd) countSplits(ctx context.Context) (stop func() (splits, merges int)) {
	ctx, cancel := context.WithCancel(ctx)
	changes := e.client.Watch(ctx, metadata.DefaultPrefix+"/"+clusterName+"/shards/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithFilterDelete())
	splits, merges, done := 0, 0, make(chan struct{})
	go func() {
		defer close(done)
		for batch := range changes {
			for _, event := range batch.Events {
				var before, after struct{ Split *metadata.Split }
				switch {
				case event.PrevKv == nil || json.Unmarshal(event.PrevKv.Value, &before) != nil || json.Unmarshal(event.Kv.Value, &after) != nil:
				case before.Split == nil || after.Split != nil:
				case before.Split.IsMerge():
					merges++
				default:
					splits++
				}
			}
		}
	}()
	return func() (int, int) {
		cancel()
		<-done
		return splits, merges
	}
}
