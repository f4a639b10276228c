//go:build ageing

package ageing

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/client/profile"
)

const (
	churnPrefix = "churn-"  // begins the name of everything that a round creates
	lasting     = "lasting" // names the topic and the groups that all rounds share
)

// A round creates one of everything under a new name and uses it. Then it deletes it, or leaves it to expire.
type round struct {
	*cluster
	adm      *kadm.Client
	number   int
	name     string // of its user, client and replicated topic
	solo     string // its topic with one replica
	mirrored string // its mirror, and the topic and group that this copies
	user     profile.Profile
	names    atomic.Int64
	err      atomic.Pointer[error] // of a step that failed; later steps are skipped
}

func (c *cluster) runRound(adm *kadm.Client, number int) error {
	name := fmt.Sprintf("%s%06d", churnPrefix, number)
	r := &round{cluster: c, adm: adm, number: number, name: name, solo: name + "-solo", mirrored: name + "-mirrored"}
	r.user = profile.Profile{CA: c.admin.CA, User: name, Password: "password of " + name}
	acls := kadm.NewACLs().Allow("User:"+name).AllowHosts("*").Topics(name, lasting).Groups(name, lasting).TransactionalIDs(name).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll)
	r.createUser(acls)
	r.createTopics()
	r.createMirror()
	r.produce()
	r.consume()
	r.useCoordinators()
	r.useShareGroups()
	r.readEvicted()
	r.useHTTP()
	r.operate()
	r.endMirror()
	r.deleteAll(acls)
	if err := r.err.Load(); err != nil {
		return *err
	}
	return nil
}

// step repeats an attempt until it succeeds, and then counts its operations once.
func (r *round) step(what string, operations int64, attempt func(context.Context) error) {
	if r.err.Load() != nil {
		return
	}
	if err := retry(r.t.Context(), r.name+": "+what, attempt); err != nil {
		r.err.Store(&err)
	}
	r.operations.Add(operations)
}

func (r *round) newName() string {
	return fmt.Sprint(r.name, "-", r.names.Add(1))
}

// connect logs in as the round's user. Every fifth round goes through the gateway.
func (r *round) connect(opts ...kgo.Opt) (*kgo.Client, error) {
	addr := r.nodes[0].spec.Kafka
	if r.number%5 == 0 {
		addr = r.nodes[0].spec.Gateway
	}
	return connect(r.user, addr, append(opts, kgo.ClientID(r.name))...)
}

func (r *round) createUser(acls *kadm.ACLBuilder) {
	r.step("create a user", 1, func(ctx context.Context) error {
		results, err := r.adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: r.name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: r.user.Password}})
		return errors.Join(err, results.Error())
	})
	r.step("create ACLs", 1, func(ctx context.Context) error { return createACLs(ctx, r.adm, acls) })
	r.alterQuota(false)
}

func createACLs(ctx context.Context, adm *kadm.Client, acls *kadm.ACLBuilder) error {
	results, err := adm.CreateACLs(ctx, acls)
	for _, result := range results {
		err = errors.Join(err, result.Err)
	}
	return err
}

func (r *round) alterQuota(remove bool) {
	r.step("alter a quota", 1, func(ctx context.Context) error {
		results, err := r.adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &r.name}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9, Remove: remove}},
		}})
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

func (r *round) createTopics() {
	for topic, replicas := range map[string]int16{r.name: 3, r.solo: 1} {
		r.step("create a topic", 1, func(ctx context.Context) error {
			_, err := r.adm.CreateTopic(ctx, 3, replicas, tiered, topic)
			return ignore(kerr.TopicAlreadyExists, err)
		})
	}
	value := new(fmt.Sprint(time.Hour.Milliseconds() + int64(r.number)))
	r.step("alter settings", 2, func(ctx context.Context) error {
		return errors.Join(
			altered(r.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: value}}, r.name, lasting)),
			altered(r.adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: value}})))
	})
}

func altered(results kadm.AlterConfigsResponses, err error) error {
	for _, result := range results {
		err = errors.Join(err, result.Err)
	}
	return err
}

// produce writes to every partition with a new idempotent producer, and then in a transaction.
func (r *round) produce() {
	write := func(ctx context.Context, client *kgo.Client) error {
		var records []*kgo.Record
		for _, topic := range []string{r.name, r.solo, lasting} {
			for p := range int32(3) {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 16<<10), Timestamp: time.Now().Add(r.ahead)})
			}
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	}
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}
	r.step("produce", 1, func(ctx context.Context) error {
		client, err := r.connect(opts...)
		if err != nil {
			return err
		}
		defer client.Close()
		return write(ctx, client)
	})
	r.step("commit or abort a transaction", 2, func(ctx context.Context) error {
		client, err := r.connect(append(opts, kgo.TransactionalID(r.name))...)
		if err != nil {
			return err
		}
		defer client.Close()
		return errors.Join(client.BeginTransaction(), write(ctx, client), client.EndTransaction(ctx, r.number%2 == 0))
	})
}

// consume reads with fetch sessions, as a member of a new group.
func (r *round) consume() {
	r.step("consume", 2, func(ctx context.Context) error {
		client, err := r.connect(kgo.ConsumerGroup(r.newName()), kgo.ConsumeTopics(r.name, r.solo), kgo.FetchMaxWait(100*time.Millisecond))
		if err != nil {
			return err
		}
		defer client.Close()
		return errors.Join(client.PollFetches(ctx).Err(), client.CommitUncommittedOffsets(ctx))
	})
	r.step("abandon a fetch session", 1, func(ctx context.Context) error { return r.abandonFetchSession(ctx, r.name, r.solo) })
}

// abandonFetchSession opens a session on the first node and does not end it, like a client that crashes.
func (c *cluster) abandonFetchSession(ctx context.Context, topics ...string) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // the last with topic names
	client, err := connect(c.admin, c.nodes[0].spec.Kafka, kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.NewFetchRequest()
	req.SessionEpoch = 0
	for _, name := range topics {
		topic, p := kmsg.FetchRequestTopic{Topic: name}, kmsg.NewFetchRequestTopicPartition()
		for p.Partition = range 3 {
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return expect(resp.SessionID != 0, "the node made no session: error code %d", resp.ErrorCode)
}

type object = map[string]any

func (r *round) url(path string) string { return "https://" + r.nodes[0].spec.HTTP + path }

func (r *round) useHTTP() {
	call := func(as profile.Profile, path string, in any) {
		r.step("call "+path, 1, func(ctx context.Context) error { return r.request(ctx, as, r.url(path), in, nil) })
	}
	call(r.user, "/raftsman.v1.RecordService/Produce", object{"topic": r.name, "records": []object{{"valueText": "value"}}})
	call(r.user, "/raftsman.v1.RecordService/Fetch", object{"topic": r.name})
	call(r.user, "/api/dashboard/session", nil)
	call(r.user, "/api/dashboard/settings?topic="+r.name, nil)
	call(r.user, "/api/dashboard/records?partition=0&topic="+r.name, nil)
	call(r.admin, "/api/dashboard/events", nil)
	call(r.admin, "/metrics", nil)
}

// operate moves a replica, or transfers a partition's leadership, which splits its shard.
func (r *round) operate() {
	to := r.number/2%3 + 1
	op := object{"kind": "move", "topic": r.solo, "partition": 0, "replicas": []int{to}}
	if r.number%2 == 0 {
		op = object{"kind": "transfer", "topic": r.name, "partition": 0, "node": to}
	}
	var status struct{ State, Reason string }
	r.step(fmt.Sprint("run a ", op["kind"]), 1, func(ctx context.Context) error {
		if status.State != "pending" && status.State != "running" { // not submitted yet, or refused
			op["id"] = r.newName()
			if err := r.request(ctx, r.admin, r.url("/ops"), op, nil); err != nil {
				return err
			}
			status.State = "pending"
		}
		err := r.request(ctx, r.admin, r.url(fmt.Sprint("/ops/", op["id"])), nil, &status)
		return errors.Join(err, expect(status.State == "done", "the operation is %v", status))
	})
}

func (r *round) deleteAll(acls *kadm.ACLBuilder) {
	for _, topic := range []string{r.name, r.solo, r.mirrored} {
		r.step("delete a topic", 1, func(ctx context.Context) error {
			_, err := r.adm.DeleteTopic(ctx, topic)
			return ignore(kerr.UnknownTopicOrPartition, err)
		})
	}
	r.alterQuota(true)
	r.step("delete ACLs", 1, func(ctx context.Context) error {
		results, err := r.adm.DeleteACLs(ctx, acls)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		return err
	})
	r.step("delete a user", 1, func(ctx context.Context) error {
		results, err := r.adm.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: r.name, Mechanism: kadm.ScramSha512}}, nil)
		return errors.Join(err, ignore(kerr.ResourceNotFound, results.Error()))
	})
}
