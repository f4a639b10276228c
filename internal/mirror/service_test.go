package mirror_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/pkg/node"
)

func (s *site) autoCreate(topic string) error {
	s.t.Helper()
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}).RequestWith(s.t.Context(), s.Client())
	s.must(resp, err)
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func TestTopicsFollowTheSource(t *testing.T) {
	t.Parallel()
	src, dst, ctx := startSite(t, 1, nil), startSite(t, 1, func(c *node.Config) { c.MaxReplicas = 20 }), t.Context()
	dst.post("self", fmt.Sprintf(`{"from":[%q]}`, dst.Brokers()[0]), "this cluster itself")
	dst.mirror("self", dst)
	dst.status("self", "this cluster itself", `"lag":null`)

	src.create("a1", "a2", "a-own", "other")
	src.must(src.admin.CreateTopic(ctx, 21, 1, nil, "a-large"))
	dst.create("a-own")
	dst.mirror("a", src)
	dst.status("a", synced(2, 2), `"topic-exists","subject":"a-own"`, `"topic-not-created","subject":"a-large"`, "--max-replicas")
	dst.post("a", fmt.Sprintf(`{"from":[%q]}`, src.Brokers()[0]), "mirror exists")

	dst.must(nil, contains(dst.autoCreate("a-auto"), "UNKNOWN_TOPIC"))
	dst.must(nil, dst.autoCreate("free"))
	grown, err := dst.admin.UpdatePartitions(ctx, 2, "a1")
	dst.must(grown, err)
	dst.must(nil, contains(grown["a1"].ErrMessage, "add the partitions at the source"))
	dst.must(nil, contains(dst.alter("a1", "retention.ms", "5"), "change it at the source"))
	dst.must(nil, dst.alter("a1", "min.insync.replicas", "1"))

	src.must(nil, src.alter("a1", "retention.ms", "7200000"))
	src.must(src.admin.UpdatePartitions(ctx, 2, "a1"))
	src.must(src.admin.UpdatePartitions(ctx, 22, "a2"))
	dst.put("mirrors/a", `{"config":{"segment.ms":"1h"}}`)
	dst.key("topics/a1", `"partitions":2,`, `"retention.ms":"7200000"`, `"segment.ms":"3600000"`, `"min.insync.replicas":"1"`)
	dst.status("a", `"partitions-not-created","subject":"a2"`)

	// A lost key promotes nothing, and a new one continues.
	dst.must(dst.etcd.Delete(ctx, prefix+"mirrors/a"))
	dst.status("a", "key-missing", `{"stalled":3}`)
	_, err = dst.produce("a1", 0)
	dst.must(nil, contains(err, "POLICY_VIOLATION"))
	dst.put("topics/a2", `{"mirror":{"state":"promoted"}}`)
	dst.key("topics/a2", "topic_id", `"mirror":{"state":"promoted"}`)
	src.write("a1", 0, 1)
	dst.mirror("a", src)
	dst.status("a", synced(2, 2))
	dst.write("a2", 0, 1)

	dst.must(dst.admin.DeleteTopic(ctx, "a1"))
	dst.status("a", synced(2, 2))

	// Abandon the mirror.
	dst.put("mirrors/a", `{"pause":true}`)
	dst.status("a", "key-invalid", "did you mean")
	dst.post("a/pause", "", `"paused"`)
	dst.status("a", `{"paused":2}`)
	src.write("a1", 0, 2)
	dst.status("a", `{"paused":2},"copied":2,"lag":1,`)
	dst.post("a/promote", "{}", "resume it first")
	dst.post("a/delete", "", "a1 is not promoted")
	dst.must(dst.admin.DeleteTopic(ctx, "a1"))
	dst.post("a/delete", "", `"deleted"`)
	dst.status("a", "unknown mirror")
}

func TestPromotion(t *testing.T) {
	t.Parallel()
	src, dst, ctx := startSite(t, 1, nil), startSite(t, 1, nil), t.Context()
	src.create("a1", "a-halted", "b1", "b-open")
	begin := func(topic string) *kgo.Client {
		client := src.Client(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
		src.must(nil, client.BeginTransaction())
		src.must(client.ProduceSync(ctx, &kgo.Record{Topic: topic}).First())
		return client
	}
	open := begin("a1")
	begin("b-open")
	dst.mirror("a", src)
	dst.mirror("b", src)
	dst.status("a", synced(2, 3))
	dst.status("b", synced(2, 3))
	dst.post("b/promote", `{"topics":["b1"]}`, `"promoting"`)

	src.must(src.admin.DeleteTopic(ctx, "a-halted"))
	dst.post("a/promote", "{}", `"promoting"`)
	dst.key("topics/a1", `"promoting"`)
	dst.post("a/resume", "", `"resumed"`)
	dst.key("topics/a1", `"mirrored"`)
	dst.put("mirrors/a", `{"promote":{}}`)
	dst.status("a", "a-halted/0 is halted", "a1/0 has an open transaction")
	dst.post("a/promote", `{"topics":["a-halted"],"force":true}`, `"promoting"`)

	// What the source gets during the promotion arrives.
	src.create("a2")
	src.must(src.admin.UpdatePartitions(ctx, 2, "a1"))
	src.write("a1", 1, 0)
	src.must(nil, src.admin.CommitAllOffsets(ctx, "g", kadm.OffsetsList{{Topic: "a2", At: 1, LeaderEpoch: -1}}.Offsets()))
	src.must(nil, open.EndTransaction(ctx, kgo.TryCommit))
	dst.status("a", promoted(4))
	dst.write("a1", 0, 3)
	dst.write("a1", 1, 1)
	dst.write("a2", 0, 1)
	if got, err := dst.admin.FetchOffsets(ctx, "g"); err != nil || got["a2"][0].At != 1 {
		t.Fatalf("the group's offsets: %v, %v", got, err)
	}

	dst.status("b", `"state":"running","partition_states":{"copying":1,"promoted":1}`)
	dst.must(dst.admin.DeleteTopic(ctx, "b1"))
	src.write("a2", 0, 1)
	src.create("a3")
	dst.status("b", `"topic-deleted","subject":"b1"`)
	dst.status("a", promoted(4), `"late":1`, `"late-topic","subject":"a3"`)
	dst.must(nil, dst.autoCreate("a-auto"))
	dst.must(nil, dst.alter("a1", "retention.ms", "-1"))
	dst.post("a/resume", "", "cannot be undone")
	dst.post("a/delete", "", `"deleted"`)
	dst.key("topics/a1", `"mirror":{"state":"promoted"}`)
	dst.write("a1", 0, 4)
}
