package mirror_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/pkg/node"
)

func TestHiddenTopicHoldsThePromotionBack(t *testing.T) {
	t.Parallel()
	src := startSite(t, 1, func(c *node.Config) {
		c.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, ACLAllowUnnamed: true}
	})
	dst := startSite(t, 1, nil)
	src.create("a", "secret")
	src.grant(grantTo("owner", kadm.OpAll).Topics("secret"))
	dst.post("m", fmt.Sprintf(`{"from":[%q]}`, src.Brokers()[0]), `"created"`)
	dst.status("m", synced(1, 1), "topic secret: the mirror's user may not describe the topic")
	dst.post("m/promote", "{}", `"promoting"`)
	dst.status("m", `"lasting":true,"holds_promotion":true`)

	src.grant(grantTo("ANONYMOUS", kadm.OpAll).Topics("secret"))
	dst.status("m", promoted(2))
}

func TestPromotionDoesNotLockOutTheClientsOfAnOpenSource(t *testing.T) {
	t.Parallel()
	src, dst := startSite(t, 1, nil), startSite(t, 1, enforceACLs)
	src.create("a")
	src.must(nil, src.admin.CommitAllOffsets(t.Context(), "g", kadm.OffsetsList{{Topic: "a", At: 1, LeaderEpoch: -1}}.Offsets()))
	dst.mirror("a", src)
	dst.status("a", synced(1, 1), "no ACL here lets clients use topic a", "no ACL here lets clients use group g")
	dst.post("a/promote", "{}", "the source enforces no ACLs")

	dst.grant(grantTo("app", kadm.OpRead).Topics("a").Groups("g"))
	dst.status("a", `"settings_loss":[]`)
	dst.post("a/promote", "{}", `"promoting"`)
	dst.status("a", promoted(1))
}
