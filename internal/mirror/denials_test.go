package mirror_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/pkg/node"
)

func TestDenialsPrecedeTopicsDuringPromotion(t *testing.T) {
	t.Parallel()
	secured := func(c *node.Config) {
		c.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, SuperUsers: []string{"User:ANONYMOUS"}}
	}
	src, dst, ctx := startSite(t, 1, secured), startSite(t, 1, secured), t.Context()
	deny := func(s *site, user, prefix string) {
		s.must(s.admin.CreateACLs(ctx, kadm.NewACLs().Deny(user).DenyHosts().Topics(prefix).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternPrefixed)))
	}
	src.create("a-old")
	dst.post("a", fmt.Sprintf(`{"from":[%q],"acls":true}`, src.Brokers()[0]), `"created"`)
	dst.status("a", synced(1, 1))
	producer := src.Client(kgo.TransactionalID("holds the promotion back"))
	src.must(nil, producer.BeginTransaction())
	src.must(producer.ProduceSync(ctx, &kgo.Record{Topic: "a-old"}).First())
	dst.post("a/promote", "{}", `"promoting"`)

	deny(src, "User:eve", "b")
	deny(src, "User:mallory", "a-") // also covers the topic that is being promoted
	src.create("a-new", "b")
	dst.key("topics/b", "mirror")
	stored, err := dst.etcd.Get(ctx, prefix, clientv3.WithPrefix())
	dst.must(stored, err)
	if contains(stored.Kvs, "User:eve") != nil || dst.get("topics/a-new") != "absent" {
		t.Fatal("a topic has arrived without its denial")
	}
	dst.status("a", "topic-unprotected", "User:mallory")
	deny(dst, "User:mallory", "a-new")
	dst.key("topics/a-new", "mirror")
}
