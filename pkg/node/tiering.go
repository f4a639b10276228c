package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/replica/tierstore"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// ObjectStore holds the objects of tiered storage.
type ObjectStore = objstore.Store

// objectStore returns nil without tiered storage. It does not contact the store.
func (c *Config) objectStore() (ObjectStore, error) {
	if c.ObjectStore != nil || c.TieredStorage == "" {
		return c.ObjectStore, nil
	}
	return objstore.Open(c.TieredStorage, objstore.Options{
		Endpoint: c.S3Endpoint, Region: c.S3Region, Addressing: c.S3Addressing, SSE: c.S3SSE, SSEKey: c.S3SSEKey, ProcessTimeout: time.Minute,
		Azure: objstore.AzureOptions{Endpoint: c.AzureEndpoint, Auth: c.AzureAuth, SecretFile: c.AzureSecretFile},
	})
}

// validateTiering ignores the S3 settings of a node without a store: the environment may have them for backups.
func (c *Config) validateTiering(p *problems) {
	const useEnvironment = "the URL takes no credentials or parameters; use AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and --s3-region"
	shown, isS3 := objstore.Redact(c.TieredStorage), strings.HasPrefix(c.TieredStorage, "s3://")
	switch {
	case isS3 && shown != c.TieredStorage:
		p.add("--tiered-storage", shown, useEnvironment)
	case isS3 && objstore.Redact(c.S3Endpoint) != c.S3Endpoint:
		p.add("--s3-endpoint", objstore.Redact(c.S3Endpoint), useEnvironment)
	case !strings.Contains(c.TieredStorage, "://") && strings.HasPrefix(strings.ToLower(c.TieredStorage), "s3:"):
		p.add("--tiered-storage", shown, "use s3://BUCKET/PREFIX, or a directory")
	default:
		if _, err := c.objectStore(); err != nil {
			p.add("--tiered-storage", shown, "%v", err)
		}
	}
}

// openTiering builds the node's access to tiered storage, also if it has no store.
func (n *Node) openTiering() error {
	objects, err := n.cfg.objectStore()
	if err != nil {
		return fmt.Errorf("--tiered-storage: %w", err)
	}
	if n.storeMeter = tiering.NewMeter(); objects != nil {
		objects = n.storeMeter.Wrap(objects)
		n.cfg.board.Watch(n.storeMeter.Hanging)
	}
	n.tierStore = tierstore.New(tierstore.Options{
		Self: n.ID(), ClusterID: n.ClusterID(), Objects: objects, Metadata: n.store, Logger: n.log, Board: n.cfg.board, Changed: n.reportSoon,
		Address: func() string { _, http := n.advertisedAddrs(); return http },
	})
	opts := tiering.Options{
		Self: n.ID(),
		ProbeOthers: func(ctx context.Context, topic string, p tiering.Probe) []tiering.ProbeResult {
			return n.integrity.ProbeOthers(ctx, topic, p)
		},
		ClusterID: n.ClusterID(), CacheBytes: n.cfg.memory().RemoteCache(), Workers: n.cfg.cores().Uploaders(), Logger: n.log, Board: n.cfg.board, Now: n.clock.Now,
	}
	if objects != nil {
		opts.Store, opts.Identity, opts.MayDelete = objects, n.tierStore, n.tierStore.MayDelete
	}
	n.tiering = tiering.New(opts)
	return nil
}

func (n *Node) registerTiering() error {
	tiers := func(yield func(partition.Tier) bool) {
		for _, o := range n.replicas.Partitions() {
			if !yield(o.Partition.Tier()) {
				return
			}
		}
	}
	return errors.Join(n.storeMeter.Register(n.metrics), n.metrics.Register(n.tiering.Collector(tiers, n.partitionMetrics.TopicLabel)))
}
