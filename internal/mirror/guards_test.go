package mirror_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testkafka"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestTopicsWaitForTheirACLs(t *testing.T) {
	t.Parallel()
	src := startSite(t, 1, func(c *node.Config) {
		c.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, ACLAllowUnnamed: true}
	})
	dst, ctx := startSite(t, 1, nil), t.Context()
	src.create("a")
	on := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Operations(op).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	noListing := on(kadm.OpDescribe).Clusters().Deny("User:ANONYMOUS").DenyHosts()
	src.must(src.admin.CreateACLs(ctx, on(kadm.OpAll).Clusters().Topics("a").Allow("User:*").AllowHosts().Deny("User:eve").DenyHosts()))
	src.must(src.admin.CreateACLs(ctx, noListing))

	definition := fmt.Sprintf(`{"from":[%q],"acls":true}`, src.Brokers()[0])
	dst.post("a/validate", definition, `"error","code":"acls-unreadable"`)
	dst.post("a", definition, `"created"`)
	dst.status("a", "acls-unreadable")
	dst.must(nil, contains(dst.get("topics/a"), "absent"))
	src.must(src.admin.DeleteACLs(ctx, noListing))
	dst.status("a", synced(1, 1), "acls-not-enforced")
}

func TestPromotionWaitsForOffsets(t *testing.T) {
	t.Parallel()
	src, dst, ctx := startSite(t, 1, nil), startSite(t, 1, nil), t.Context()
	dst.must(dst.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "offset.metadata.max.bytes", Value: new("10")}}))
	src.create("a")
	commit := func(metadata string) {
		src.must(nil, src.admin.CommitAllOffsets(ctx, "g", kadm.OffsetsList{{Topic: "a", At: 1, LeaderEpoch: -1, Metadata: metadata}}.Offsets()))
	}
	commit(strings.Repeat("x", 11))
	dst.mirror("a", src)
	dst.status("a", synced(1, 1), "metadata of an offset is too large")
	dst.post("a/promote", "{}", `"promoting"`)
	dst.status("a", "must take no records")
	dst.status("a", "last offsets have not arrived")
	commit("")
	dst.status("a", promoted(1))
}

func TestAnotherClusterAddsNoTopics(t *testing.T) {
	t.Parallel()
	src, dst := startSite(t, 1, nil), startSite(t, 1, nil)
	src.create("a")
	dst.post("a", fmt.Sprintf(`{"from":[%q],"cluster_id":"other"}`, src.Brokers()[0]), `"created"`)
	dst.status("a", "not other: correct", `"groups_unknown":true`)
	dst.must(nil, contains(dst.get("topics/a"), "absent"))
}

func TestChangedDefinitions(t *testing.T) {
	t.Parallel()
	src, dst := startSite(t, 1, nil), startSite(t, 1, nil)
	other := func(fetchVersion int16) string {
		return fmt.Sprintf(`{"from":[%q]}`, testkafka.Start(t, func(_ kmsg.Request, resp kmsg.Response) {
			if resp, ok := resp.(*kmsg.ApiVersionsResponse); ok {
				resp.ApiKeys[kmsg.Fetch].MaxVersion = fetchVersion
			}
		}))
	}
	dst.post("a", other(12), "Kafka 3.1")
	dst.post("a/validate", other(12), "node-cannot-copy")
	dst.put("mirrors/invalid", `{"from":1}`)
	dst.status("invalid", "not valid")

	// A topic is still followed once no pattern matches it.
	src.create("a")
	dst.mirror("a", src)
	dst.status("a", synced(1, 1), `"offsets_per_second":0`)
	dst.put("mirrors/a", `{"topics":"b"}`)
	dst.status("a", `"patterns":["b"]`)
	src.must(src.admin.UpdatePartitions(t.Context(), 2, "a"))
	dst.status("a", synced(2, 1))

	// Its source counts for a new mirror of the same name.
	dst.must(dst.etcd.Delete(t.Context(), prefix+"mirrors/a"))
	dst.status("a", "key-missing")
	dst.put("mirrors/a", other(13))
	dst.status("a", "cluster id is source, not")
	dst.mirror("a", src)
	dst.status("a", synced(2, 1))

	// A paused mirror keeps the last known lag without its source.
	dst.post("a/pause", "", `"paused"`)
	dst.status("a", `{"paused":2}`)
	src.write("a", 0, 1)
	dst.status("a", `"lag":1,`)
	src.Stop(1)
	dst.status("a", "source_error", `"lag":null,"last_known_lag":1,`)
}
