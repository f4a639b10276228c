//go:build ageing

package ageing

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/client/profile"
)

var (
	firstRounds = flag.Int("rounds", 2, "rounds before the first measurement; the second follows ten times as many")
	idsPerRound = flag.Int("ids", 6, "groups of each protocol, and transactional ids, in a round")
)

const (
	roundsAtOnce = 9
	// roundsPerWeek is how many rounds run before a peer restarts and time passes.
	roundsPerWeek = 18
)

func TestAgeing(t *testing.T) {
	c := startCluster(t)
	c.createLasting()
	measured := []*process{c.nodes[0], c.nodes[2]} // the first is never restarted
	first, last := make([]usage, len(measured)), make([]usage, len(measured))

	c.ageUntil(*firstRounds)
	for i, p := range measured {
		c.await("the first measurement", func(ctx context.Context) (err error) {
			first[i], err = c.measure(ctx, p)
			return err
		})
	}
	c.ageUntil(10 * *firstRounds)
	for i, p := range measured {
		// Connections close and files go in the background, but waiting does not end a leak.
		err := retry(t.Context(), "usage does not level off", func(ctx context.Context) (err error) {
			if last[i], err = c.measure(ctx, p); err != nil {
				return err
			}
			return checkBounds(p.Name, first[i], last[i])
		})
		if err != nil {
			t.Error(err)
		}
		t.Logf("%s after %d and %d rounds:%s\nits heap grew most in:%s", p.Name, *firstRounds, c.rounds, table(first[i], last[i]), grownMost(heap, first[i], last[i]))
	}
	t.Logf("%d operations and %d restarts", c.operations.Load(), c.restarts)
}

// createLasting creates what exists throughout the test. The ACLs make each copy of the metadata large enough to notice.
func (c *cluster) createLasting() {
	adm := c.connectAdmin()
	defer adm.Close()
	var topics []string
	for i := range 500 {
		topics = append(topics, fmt.Sprint(lasting, i))
	}
	c.await("the lasting topic, ACLs and settings", func(ctx context.Context) error {
		_, err := adm.CreateTopic(ctx, 3, 3, tiered, lasting)
		return errors.Join(ignore(kerr.TopicAlreadyExists, err),
			createACLs(ctx, adm, kadm.NewACLs().Allow("User:"+lasting).Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)),
			altered(adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{
				{Name: "transaction.state.log.num.partitions", Value: new("3")},
				{Name: "transactional.id.expiration.ms", Value: new("5000")}, // it also sets how often ids are checked
				{Name: "log.cleaner.min.cleanable.ratio", Value: new("0")},
			})))
	})
}

// ageUntil runs rounds until their number is reached. It leaves a quiet cluster whose third node has just started.
func (c *cluster) ageUntil(rounds int) {
	for c.rounds < rounds {
		c.churn(min(rounds, c.rounds+roundsPerWeek))
		c.expire()
		if c.rounds < rounds {
			c.restart(c.nodes[1], syscall.SIGTERM)
		} else {
			c.restart(c.nodes[2], syscall.SIGKILL)
		}
		c.expireRecords()
		c.awaitPreferredLeaders(c.rounds < rounds)
		c.await("etcd to compact", c.compactEtcd)
	}
}

func (c *cluster) churn(until int) {
	var wg sync.WaitGroup
	errs := make([]error, roundsAtOnce)
	for i := range errs {
		adm := c.connectAdmin()
		wg.Go(func() {
			defer adm.Close()
			for number := c.rounds + i; number < until && errs[i] == nil; number += roundsAtOnce {
				errs[i] = c.runRound(adm, number)
			}
		})
	}
	wg.Wait()
	c.http.CloseIdleConnections()
	c.check(errors.Join(errs...))
	c.rounds = until
}

// awaitPreferredLeaders makes measurements comparable, because a leader uses more than a follower.
// Leaderships return ever later to a node that restarts often. elect overrides that, but leaves operations in etcd.
func (c *cluster) awaitPreferredLeaders(elect bool) {
	adm := c.connectAdmin()
	defer adm.Close()
	c.await("the preferred leaders", func(ctx context.Context) error {
		topics, err := adm.ListTopicsWithInternal(ctx)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			err = errors.Join(err, expect(len(p.ISR) == 3 && p.Leader == p.Replicas[0], "a partition is %+v", p))
		})
		if err != nil && elect {
			_, failed := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, topics.TopicsSet())
			return errors.Join(err, failed)
		}
		return err
	})
}

func (c *cluster) measure(ctx context.Context, p *process) (u usage, err error) {
	if err := errors.Join(c.compactEtcd(ctx), c.request(ctx, profile.Profile{}, "http://"+p.spec.Control+"/usage", nil, &u)); err != nil {
		return nil, err
	}
	all, err := c.etcd.Get(ctx, "", clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	for _, kv := range all.Kvs {
		u.add(etcdKeys, string(kv.Key), 1)
		u.add(etcdValues, string(kv.Key), int64(len(kv.Value)))
	}
	status, err := c.etcd.Status(ctx, loopback(p.spec.Join.EtcdClientPort))
	if err != nil {
		return nil, err
	}
	u.add(etcdInUse, "", status.DbSizeInUse)
	return u, c.measureStore(u)
}
