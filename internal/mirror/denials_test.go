package mirror_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDenialsPrecedeTopicsDuringPromotion(t *testing.T) {
	t.Parallel()
	src, dst, ctx := startSite(t, 1, enforceACLs), startSite(t, 1, enforceACLs), t.Context()
	deny := func(s *site, user, prefix string) {
		s.must(s.admin.CreateACLs(ctx, kadm.NewACLs().Deny(user).DenyHosts().Topics(prefix).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternPrefixed)))
	}
	src.create("a-old")
	dst.post("a", fmt.Sprintf(`{"from":[%q],"acls":true}`, src.Brokers()[0]), `"created"`)
	dst.status("a", synced(1, 1))
	producer := src.Client(kgo.TransactionalID("holds the promotion back"))
	src.must(nil, producer.BeginTransaction())
	src.must(producer.ProduceSync(ctx, &kgo.Record{Topic: "a-old"}).First())
	deny(src, "User:late", "a-old") // no round sees it before the promotion
	dst.post("a/promote", "{}", `"promoting"`)

	deny(src, "User:eve", "b")
	deny(src, "User:mallory", "a-") // also covers the topic that is being promoted
	src.create("a-new", "b")
	dst.key("topics/b", "mirror")
	dst.key("topics/a-new", "mirror")
	dst.must(nil, dst.hasACLs("eve b", "late a-old", "mallory a-new"))
	dst.status("a", "acl-not-followed", "User:mallory")
}
