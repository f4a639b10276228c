package testcluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestHealthNamesANodeThatIgnoresAGroupsDeny(t *testing.T) {
	t.Parallel()
	keys := startIssuer(t).url + "/keys"
	c := Start(t, 1, func(cfg *node.Config) {
		cfg.Security = node.Security{
			Enabled: true, Bootstrap: true, AllowPlaintext: true, ACLAllowUnnamed: true, OAuth: node.OAuth{JWKSURL: keys, Issuer: "issuer", Audience: "raftsman"},
		}
	})
	warns := func() bool {
		health, err := adminclient.Once(dial.TCP(0)).Get(t.Context(), c.Member(1).Node.HTTPAddr(), "/health.json", 1<<20)
		mustSucceed(t, err)
		return bytes.Contains(health, []byte("group-denies-ignored"))
	}
	if warns() {
		t.Error("there is a finding without a deny")
	}
	deny := kadm.NewACLs().Deny("Group:interns").DenyHosts("*").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	created, err := kadm.NewClient(c.Client()).CreateACLs(t.Context(), deny)
	mustSucceed(t, err)
	mustSucceed(t, created[0].Err)
	testwait.True(t, "a finding", warns)
}

// At level 7 a node of an earlier release could run, and ignore a group's deny or a logout.
func TestTokenFlagsNeedTheirLevel(t *testing.T) {
	t.Parallel()
	issuer := startIssuer(t).url
	for flag, tokens := range map[string]node.OAuth{"--oauth-groups-claim": {GroupsClaim: "groups"}, "--oauth-console-client-id": {ConsoleClientID: "console"}} {
		tokens.JWKSURL, tokens.Issuer, tokens.Audience = issuer+"/keys", issuer, "raftsman"
		c := Start(t, 0, func(cfg *node.Config) { cfg.Security = node.Security{Enabled: true, Bootstrap: true, OAuth: tokens} })
		for key, value := range map[string]string{"meta": `{"cluster_id":"00000000-0000-4000-8000-000000000001","epoch":1,"format":1}`, "level": `{"level":7}`} {
			_, err := c.Etcd.Client(t).Put(t.Context(), "/raftsman/test/"+key, value)
			mustSucceed(t, err)
		}
		c.launch(1)
		m := c.Member(1)
		select {
		case <-m.Node.Ready():
			t.Errorf("a node runs with %s", flag)
		case err := <-m.done:
			m.cancel()
			if m.cancel = nil; err == nil || !strings.Contains(err.Error(), flag+" needs feature level 8") {
				t.Errorf("%s: %v", flag, err)
			}
		}
	}
}
