//go:build ageing

package ageing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const etcdPrefix = "/raftsman/default/"

// expire lets time pass until everything that expires is gone, apart from records.
func (c *cluster) expire() {
	adm := c.connectAdmin()
	defer adm.Close()
	gateway, err := connect(c.admin, c.nodes[0].spec.Gateway)
	c.check(err)
	defer gateway.Close()
	c.await("groups, transactional ids and producers to expire", func(ctx context.Context) error {
		c.advanceClocks()
		_, err := kadm.NewClient(gateway).Metadata(ctx) // the gateway sweeps its routes when it learns new ones
		return errors.Join(err, expired(ctx, adm))
	})
	c.await("a new fetch session, which ends the expired ones", func(ctx context.Context) error { return c.abandonFetchSession(ctx, lasting) })
	c.await("operations and tombstones to expire", func(ctx context.Context) error {
		shards, err := c.etcd.Get(ctx, etcdPrefix+"shards/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		return errors.Join(expect(shards.Count <= 3, "%d shards are left", shards.Count),
			c.backdate(ctx, "ops/", "finished"), c.backdate(ctx, "deleted/", "deleted"))
	})
}

func expired(ctx context.Context, adm *kadm.Client) error {
	groups, groupsErr := adm.ListGroups(ctx)
	delete(groups, lastingQueue)
	ids, idsErr := adm.ListTransactions(ctx, nil, nil)
	producers, producersErr := adm.DescribeProducers(ctx, kadm.TopicsSet{lasting: {0: {}, 1: {}, 2: {}}})
	return errors.Join(groupsErr, idsErr, producersErr, expect(len(groups)+len(ids)+len(producers.SortedProducers()) == 0,
		"%d groups, %d transactional ids and %d producers are left", len(groups), len(ids), len(producers.SortedProducers())))
}

// expireRecords lets time pass until retention and compaction have emptied all topics, in both tiers.
func (c *cluster) expireRecords() {
	const maxStored = 16 << 10 // compaction keeps the last batch of a partition
	adm := c.connectAdmin()
	defer adm.Close()
	c.await("records to expire", func(ctx context.Context) error {
		c.advanceClocks()
		dirs, err := adm.DescribeAllLogDirs(ctx, nil)
		var stored int64
		sizes := make(map[string][]int64)
		for _, ofNode := range dirs {
			ofNode.EachPartition(func(p kadm.DescribedLogDirPartition) {
				name := fmt.Sprint(p.Topic, "/", p.Partition)
				stored, sizes[name] = stored+p.Size, append(sizes[name], p.Size)
			})
		}
		return errors.Join(err, c.findSegments(), expect(stored <= maxStored, "%d bytes are left: %v", stored, sizes))
	})
}

func (c *cluster) advanceClocks() {
	c.ahead += 8 * 24 * time.Hour
	for _, p := range c.nodes {
		c.setClock(p)
	}
}

// backdate moves a time field of the keys in a directory into the past, because the controller reads
// the real clock. It returns nil once the controller has removed them all.
func (c *cluster) backdate(ctx context.Context, dir, field string) error {
	const past = "2020-01-01T00:00:00Z"
	resp, err := c.etcd.Get(ctx, etcdPrefix+dir, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for _, kv := range resp.Kvs {
		var value object
		if err := json.Unmarshal(kv.Value, &value); err != nil {
			return err
		}
		if value[field] == nil || value[field] == past {
			continue
		}
		value[field] = past
		text, err := json.Marshal(value)
		if err != nil {
			return err
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(string(kv.Key)), "=", kv.ModRevision)
		if _, err := c.etcd.Txn(ctx).If(unchanged).Then(clientv3.OpPut(string(kv.Key), string(text))).Commit(); err != nil {
			return err
		}
	}
	return expect(resp.Count == 0, "%d keys are left in %s", resp.Count, dir)
}

// compactEtcd drops etcd's history, as etcd does itself after an hour.
func (c *cluster) compactEtcd(ctx context.Context) error {
	// The write makes a revision that is not compacted yet, and lets etcd release the pages that it has freed.
	resp, err := c.etcd.Put(ctx, "/ageing", "")
	if err == nil {
		_, err = c.etcd.Compact(ctx, resp.Header.Revision, clientv3.WithCompactPhysical())
	}
	return err
}
