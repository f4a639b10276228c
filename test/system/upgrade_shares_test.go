//go:build system

package system

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/share"
)

// jobsLog is what the share groups read.
var jobsLog = place{"jobs", 0}

const (
	lettersTopic = "dlq.jobs"
	// blockedTopic is created only after the upgrade, so its dead letters wait in the groups' state.
	blockedTopic = "dlq.blocked"
	// idleShareGroup has a member of the same name, which never fetches.
	idleShareGroup = "idle-workers"
)

// Each group acknowledges the first records of jobsLog with firstAcks, and after the upgrade the
// released ones with secondAcks.
var (
	firstAcks  = map[int64]int8{0: share.Accept, 1: share.Reject, 2: share.Release, 3: share.Accept, 4: share.Reject, 5: share.Release, 6: share.Accept}
	secondAcks = map[int64]int8{2: share.Reject, 5: share.Accept}
)

// storedShareGroup is a share group's settings, and its progress in jobsLog.
type storedShareGroup struct {
	configs  map[string]string
	acks     map[int64]int8 // the last one of each offset
	blocked  bool           // its dead letters cannot be written
	restored int64          // its start in the restored copy of jobsLog, or 0 without one
}

// progress returns the group's start offset, and how many records it has finished.
func (g storedShareGroup) progress() (start, finished int64) {
	start = int64(len(g.acks))
	for offset, ack := range g.acks {
		if ack == share.Release || ack == share.Reject && g.blocked {
			start = min(start, offset)
		} else {
			finished++
		}
	}
	return start, finished
}

func (u *upgrade) createQueue() {
	u.t.Helper()
	u.createStored(u.released, jobsLog.topic, 1)
	u.createTopic(u.released, lettersTopic, 1, config.DeadLetterOptIn+"=true")
	u.produce(jobsLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	client := u.client()
	defer client.Close()
	u.eventually("a member of "+idleShareGroup, func() error {
		req := kmsg.ShareGroupHeartbeatRequest{GroupID: idleShareGroup, MemberID: idleShareGroup, SubscribedTopicNames: []string{lettersTopic}}
		resp, err := req.RequestWith(u.t.Context(), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// writeShareGroups adds a group for each dead-letter topic. Every attempt uses a new group, because
// the outcome of a failed acknowledgement is unknown.
func (u *upgrade) writeShareGroups() {
	u.t.Helper()
	u.produce(jobsLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	for _, topic := range []string{lettersTopic, blockedTopic} {
		g := storedShareGroup{acks: maps.Clone(firstAcks), blocked: topic == blockedTopic,
			configs: map[string]string{config.DeadLetterTopic: topic, config.DeadLetterCopy: "true", config.ShareDeliveryLimit: "10"}}
		var name string
		u.eventually("a share group's acknowledgements", func() error {
			name = "workers-" + rand.Text()
			u.configureGroup(name, g.configs)
			u.retryCLI(u.commands, "group", "reset", name, "--share", "--topic", jobsLog.topic, "--to", "start", "--execute")
			return u.acknowledge(name, firstAcks, 1)
		})
		u.want.shareGroups[name] = g
	}
}

// configureGroup uses Kafka's request, because the command refuses a dead-letter topic that does not exist.
func (u *upgrade) configureGroup(name string, configs map[string]string) {
	u.t.Helper()
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for key, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	client := u.client()
	defer client.Close()
	u.eventually("the settings of "+name, func() error {
		ctx, cancel := contextOf(u.t, 20*time.Second)
		defer cancel()
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	})
}

// finishShareGroups lets the waiting dead letters be written, and has each group finish the records
// that it has released. It must get no others, and their first delivery must still count.
func (u *upgrade) finishShareGroups() {
	u.t.Helper()
	u.createTopic(u.current, blockedTopic, 1, config.DeadLetterOptIn+"=true")
	for name, g := range u.want.shareGroups {
		g.blocked, g.acks = false, maps.Clone(g.acks)
		maps.Copy(g.acks, secondAcks)
		u.want.shareGroups[name] = g
		u.admin("the second deliveries of "+name, func(ctx context.Context, admin *kadm.Client) error {
			if u.compareProgress(ctx, admin, name, g) == nil { // only the response to the last attempt was lost
				return nil
			}
			return u.acknowledge(name, secondAcks, 2)
		})
	}
}

// acknowledge acquires a group's next records and acknowledges them. They must be those of acks, in at least the
// given delivery. It sends the requests itself, because a client would fetch released records again.
func (u *upgrade) acknowledge(group string, acks map[int64]int8, delivery int16) error {
	client := u.client()
	defer client.Close()
	ctx, cancel := contextOf(u.t, upgradeTimeout)
	defer cancel()
	leader, member, topic := client.Broker(u.partitions(1)[jobsLog].Leader), rand.Text(), u.want.topics[jobsLog.topic].id
	exchange := func(req kmsg.ShareFetchRequest, p kmsg.ShareFetchRequestTopicPartition) (got kmsg.ShareFetchResponseTopicPartition, err error) {
		req.GroupID, req.MemberID = &group, &member
		req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil {
			return got, err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return got, fmt.Errorf("response %+v", resp)
		}
		got = resp.Topics[0].Partitions[0]
		return got, errors.Join(kerr.ErrorForCode(resp.ErrorCode), kerr.ErrorForCode(got.ErrorCode), kerr.ErrorForCode(got.AcknowledgeErrorCode))
	}
	const recordLimit, closeSession = 1, -1
	p := kmsg.ShareFetchRequestTopicPartition{Partition: jobsLog.partition}
	got, err := exchange(kmsg.ShareFetchRequest{MaxWaitMillis: 5000, MaxBytes: mebi, MaxRecords: int32(len(acks)), BatchSize: 100, ShareAcquireMode: recordLimit}, p)
	if err != nil {
		return err
	}
	for _, r := range got.AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			if ack, ok := acks[offset]; ok && r.DeliveryCount < delivery {
				u.t.Fatalf("share group %s has lost the delivery count of offset %d: %+v", group, offset, r)
			} else if ok {
				p.AcknowledgementBatches = append(p.AcknowledgementBatches,
					kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{ack}})
			}
		}
	}
	if len(p.AcknowledgementBatches) != len(acks) {
		return fmt.Errorf("acquired %+v, want the offsets %v", got.AcquiredRecords, slices.Sorted(maps.Keys(acks)))
	}
	_, err = exchange(kmsg.ShareFetchRequest{ShareSessionEpoch: closeSession}, p)
	return err
}

// checkShareGroups checks each group's settings, progress and dead letters, and the idle member.
func (u *upgrade) checkShareGroups(when string) {
	u.t.Helper()
	client := u.client()
	defer client.Close()
	for name, g := range u.want.shareGroups {
		u.admin(when+": share group "+name, func(ctx context.Context, admin *kadm.Client) error {
			if got := clientutil.GroupConfigs(ctx, client, []string{name})[name]; !maps.Equal(got.Own, g.configs) {
				return errors.Join(got.Err, fmt.Errorf("settings %v, want %v", got.Own, g.configs))
			}
			return errors.Join(u.compareProgress(ctx, admin, name, g), u.compareDeadLetters(name, g))
		})
	}
	u.admin(when+": share group "+idleShareGroup, func(ctx context.Context, admin *kadm.Client) error {
		described, err := admin.DescribeShareGroups(ctx, idleShareGroup)
		if m := described[idleShareGroup].Members; len(m) != 1 || m[0].MemberID != idleShareGroup || !slices.Equal(m[0].SubscribedTopicNames, []string{lettersTopic}) {
			return errors.Join(err, fmt.Errorf("got %+v, want its member", described))
		}
		return nil
	})
}

func (u *upgrade) compareProgress(ctx context.Context, admin *kadm.Client, name string, g storedShareGroup) error {
	described, err := admin.DescribeShareGroupOffsets(ctx, name)
	offsets := described[name].Offsets
	got, restored := offsets[jobsLog.topic][jobsLog.partition], offsets[restoredPrefix+jobsLog.topic][jobsLog.partition]
	start, finished := g.progress()
	if lag := u.want.logs[jobsLog].end - finished; got.StartOffset != start || got.Lag != lag || restored.StartOffset != g.restored {
		return errors.Join(err, fmt.Errorf("got %+v, want start %d, lag %d and restored start %d", described[name], start, lag, g.restored))
	}
	return nil
}

// compareDeadLetters looks on each replica for a copy of exactly the rejected records. A failover may write one twice.
func (u *upgrade) compareDeadLetters(name string, g storedShareGroup) error {
	if g.blocked {
		return nil
	}
	want := map[string]string{}
	for offset, ack := range g.acks {
		if r := u.want.logs[jobsLog].records[offset]; ack == share.Reject {
			want[r.key] = r.value
		}
	}
	for _, id := range u.liveNodes() {
		log, _, err := u.readReplica(id, place{g.configs[config.DeadLetterTopic], 0}, 0, readUncommitted)
		got := map[string]string{}
		for _, r := range log.records {
			if strings.Contains(r.headers, name) {
				got[r.key] = r.value
			}
		}
		if !maps.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("node %d has the dead letters %.30q, want %.30q", id, got, want))
		}
	}
	return nil
}
