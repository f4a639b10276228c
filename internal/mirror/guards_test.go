package mirror_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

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
