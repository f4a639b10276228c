//go:build system

package system

import (
	"context"
	be "encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// checkIntact compares the cluster with u.want through the Kafka protocol.
func (u *upgrade) checkIntact(when string) {
	u.t.Helper()
	u.checkProducers(when) // first: checkRecords would see a duplicate that was stored
	u.checkRecords(when)
	u.checkTimeLookups(when)
	u.checkGroups(when)
	u.checkConsumerGroup(when)
	u.checkTransactions(when)
	u.checkLevel6(when)
	u.checkLevel7(when)
	u.checkLevel8(when)
	for id := 1; id <= 3; id++ {
		u.eventually(fmt.Sprintf("%s: metadata on node %d", when, id), func() error { return errors.Join(u.compareTopics(id), u.compareConfigs(id)) })
		u.checkNoRepairs(id)
	}
	u.step("everything is intact %s", when)
}

// checkRecords reads every partition from each live replica.
func (u *upgrade) checkRecords(when string) {
	u.t.Helper()
	for at, want := range u.want.logs {
		u.checkLog(when, at, readUncommitted, want)
	}
}

// Isolation levels of a fetch.
const (
	readUncommitted int8 = iota
	readCommitted
)

func (u *upgrade) checkLog(when string, at place, isolation int8, want storedLog) {
	u.t.Helper()
	for _, id := range u.liveNodes() {
		u.eventually(fmt.Sprintf("%s: %v on node %d at isolation level %d", when, at, id, isolation), func() error {
			got, _, err := u.readReplica(id, at, want.start, isolation)
			if err != nil {
				return err
			}
			return got.diff(want)
		})
	}
}

// nodeClient returns a client whose only seed broker is one node. Its requests name
// topics, which later versions of Produce and Fetch replace with ids.
func (u *upgrade) nodeClient(id int) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(u.Kafka[id-1]), kgo.MaxVersions(kversion.V3_0_0()))
}

// readReplica reads one node's replica, leader or follower, from an offset to its high
// watermark, or with readCommitted to its last stable offset. It also returns the raw batches.
func (u *upgrade) readReplica(id int, at place, offset int64, isolation int8) (log storedLog, batches []byte, err error) {
	client, err := u.nodeClient(id)
	if err != nil {
		return log, nil, err
	}
	defer client.Close()
	ctx, cancel := contextOf(u.t, upgradeTimeout)
	defer cancel()
	for {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = at.partition, offset, mebi
		req.IsolationLevel = isolation
		req.Rack, req.Topics = upgradeRack(id), []kmsg.FetchRequestTopic{{Topic: at.topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return log, nil, err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return log, nil, fmt.Errorf("fetch at %d: response %+v", offset, resp)
		}
		raw := &resp.Topics[0].Partitions[0]
		opts, end := kgo.ProcessFetchPartitionOpts{Offset: offset}, raw.HighWatermark
		if isolation == readCommitted {
			opts.IsolationLevel, end = kgo.ReadCommitted(), raw.LastStableOffset
		}
		got, next := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
		if got.Err != nil {
			return log, nil, fmt.Errorf("fetch at %d: %w", offset, got.Err)
		}
		log.start, log.end, batches = raw.LogStartOffset, end, append(batches, raw.RecordBatches...)
		for _, r := range got.Records {
			log.records = append(log.records, storedRecordOf(r))
		}
		if next >= log.end {
			return log, batches, nil
		}
		if next == offset {
			return log, nil, fmt.Errorf("fetch at %d: no records below offset %d", offset, log.end)
		}
		offset = next
	}
}

// checkTimeLookups looks up a timestamp in a closed segment, which uses its index.
func (u *upgrade) checkTimeLookups(when string) {
	u.t.Helper()
	records := u.want.logs[plainLog].records
	timestamp := records[110].timestamp
	want := records[slices.IndexFunc(records, func(r storedRecord) bool { return r.timestamp >= timestamp })].offset
	u.admin(when+": lookup by time", func(ctx context.Context, admin *kadm.Client) error {
		listed, err := admin.ListOffsetsAfterMilli(ctx, timestamp, plainLog.topic)
		if got, _ := listed.Lookup(plainLog.topic, plainLog.partition); err == nil && got.Offset != want {
			return fmt.Errorf("got %+v, want offset %d", got, want)
		}
		return err
	})
}

// lastBatches finds the last batch of each producer in the batches of a fetch.
func lastBatches(batches []byte) map[int64][]byte {
	last := map[int64][]byte{}
	for len(batches) > 0 {
		size := 12 + be.BigEndian.Uint32(batches[8:])
		last[int64(be.BigEndian.Uint64(batches[43:]))] = batches[:size]
		batches = batches[size:]
	}
	return last
}

// checkProducers sends each idempotent producer's last batch again. The leader must
// recognise it as a duplicate and return its original offset.
func (u *upgrade) checkProducers(when string) {
	u.t.Helper()
	for producer, batch := range u.want.lastBatches {
		u.eventually(fmt.Sprintf("%s: retry of producer %d", when, producer), func() error {
			leader := u.partitions(1)[plainLog].Leader
			if leader < 1 {
				return errors.New("no leader")
			}
			client, err := u.nodeClient(leader)
			if err != nil {
				return err
			}
			defer client.Close()
			ctx, cancel := contextOf(u.t, upgradeTimeout)
			defer cancel()
			req := produceRequest(plainLog.topic, plainLog.partition, nil)
			req.Topics[0].Partitions[0].Records = append(make([]byte, 8), batch[8:]...) // base offset 0
			resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
			if err != nil {
				return err
			}
			got, want := resp.Topics[0].Partitions[0], int64(be.BigEndian.Uint64(batch))
			if err = kerr.ErrorForCode(got.ErrorCode); retriable(err) {
				return err
			}
			if err != nil || got.BaseOffset != want {
				u.t.Fatalf("%s: the state of producer %d is lost: its retry got offset %d and error %v, want offset %d", when, producer, got.BaseOffset, err, want)
			}
			return nil
		})
	}
}

func (u *upgrade) checkGroups(when string) {
	u.t.Helper()
	groups := map[string]bool{}
	for key := range u.want.offsets {
		groups[key.group] = true
	}
	for _, txn := range u.want.transactions {
		if txn.id != "" {
			groups[txn.id] = true // it must have no offset unless the transaction is committed
		}
	}
	u.admin(when+": group offsets", func(ctx context.Context, admin *kadm.Client) error {
		got := map[groupPartition]storedOffset{}
		for group := range groups {
			fetched, err := admin.FetchOffsets(ctx, group)
			if err := errors.Join(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return err
			}
			fetched.Each(func(o kadm.OffsetResponse) {
				got[groupPartition{group, place{o.Topic, o.Partition}}] = storedOffset{o.At, o.Metadata}
			})
		}
		// A coordinator that responds has every acknowledged commit, so this is not retried.
		for key, want := range u.want.offsets {
			if o, ok := got[key]; !ok || o != want {
				u.t.Fatalf("%s: group %s has offset %d with metadata %.40q in %v (present: %v), want %d with %.40q",
					when, key.group, o.offset, o.metadata, key.at, ok, want.offset, want.metadata)
			}
		}
		if len(got) != len(u.want.offsets) {
			u.t.Fatalf("%s: the groups have %d offsets, want %d", when, len(got), len(u.want.offsets))
		}
		// The protocol type is stored in the record of the group's membership.
		listed, err := admin.ListGroups(ctx)
		if err == nil && listed["readers"].ProtocolType != "consumer" {
			return fmt.Errorf("group readers is listed as %+v, want protocol type consumer", listed["readers"])
		}
		return err
	})
}

func (u *upgrade) topicID(topic string) (id [16]byte) {
	u.t.Helper()
	u.eventually("the id of "+topic, func() error {
		resp, err := ask[*kmsg.MetadataResponse](u.cluster, 1, kmsg.NewPtrMetadataRequest())
		if err != nil {
			return err
		}
		for _, got := range resp.Topics {
			if *got.Topic == topic && got.TopicID != [16]byte{} {
				id = got.TopicID
				return nil
			}
		}
		return errors.New("the topic is not listed")
	})
	return id
}

// compareTopics compares a node's cluster id, topic ids and partition counts.
func (u *upgrade) compareTopics(id int) error {
	resp, err := ask[*kmsg.MetadataResponse](u.cluster, id, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return err
	}
	if resp.ClusterID == nil || *resp.ClusterID != u.want.clusterID {
		return fmt.Errorf("the cluster id is not %s", u.want.clusterID)
	}
	listed := map[string]kmsg.MetadataResponseTopic{}
	for _, topic := range resp.Topics {
		listed[*topic.Topic] = topic
	}
	for _, topic := range u.want.absent {
		if _, ok := listed[topic]; ok {
			return fmt.Errorf("topic %s is listed, although it was deleted or excluded", topic)
		}
	}
	for name, want := range u.want.topics {
		if got := listed[name]; got.TopicID != want.id || len(got.Partitions) != want.partitions {
			return fmt.Errorf("topic %s has id %x and %d partitions, want %x and %d", name, got.TopicID, len(got.Partitions), want.id, want.partitions)
		}
	}
	return nil
}

// compareConfigs compares the configurations that were set for topics and brokers.
// Defaults are left out: they are not stored.
func (u *upgrade) compareConfigs(id int) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id)}}
	for name := range u.want.topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	resp, err := ask[*kmsg.DescribeConfigsResponse](u.cluster, id, req)
	if err != nil {
		return err
	}
	if len(resp.Resources) != len(req.Resources) {
		return fmt.Errorf("configurations of %d resources, want %d", len(resp.Resources), len(req.Resources))
	}
	for _, r := range resp.Resources {
		want, sources := u.want.topics[r.ResourceName].configs, []kmsg.ConfigSource{kmsg.ConfigSourceDynamicTopicConfig}
		if r.ResourceType == kmsg.ConfigResourceTypeBroker {
			want, sources = u.want.brokerConfigs[id], []kmsg.ConfigSource{kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig}
		}
		got := map[string]string{}
		for _, c := range r.Configs {
			if slices.Contains(sources, c.Source) && c.Value != nil {
				got[c.Name] = *c.Value
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("%v %s has configurations %v (error code %d), want %v", r.ResourceType, r.ResourceName, got, r.ErrorCode, want)
		}
	}
	return nil
}
