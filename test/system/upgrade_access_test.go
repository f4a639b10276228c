//go:build system

package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// writeAccess creates a user, a client certificate, ACLs and quotas.
func (e embeddedUpgrade) writeAccess() {
	e.t.Helper()
	e.admin("user", "create", "alice", "--client-dir", filepath.Join(e.Dir, "alice"))
	e.retry("security", "certificate", "billing", "--dir", filepath.Join(e.Dir, "billing"))
	e.retry("acl", "create", "--allow", "User:alice", "--allow", "User:CN=billing", "--topic", "line", "--prefixed", "--operation", "read", "--host", "127.0.0.0/8")
	e.retry("acl", "create", "--deny", "User:*", "--topic", "lines-denied", "--operation", "all")
	e.retry("quota", "set", "--user", "alice", "--producer-byte-rate", "1000000")
	e.retry("quota", "set", "--client-id", "batch/1", "--consumer-byte-rate", "2000000")
	e.writeTokens()
}

// checkAccess checks that the cluster lists and enforces what writeAccess has created.
func (e embeddedUpgrade) checkAccess(when string) {
	e.t.Helper()
	e.awaitNodes("three secured nodes "+when, 3, enforces)
	e.checkListed(when, "user", []string{"user"}, "[admin]", "[alice]")
	acls := []string{
		"[allow User:CN=billing 127.0.0.0/8 read topic prefixed line]",
		"[allow User:alice 127.0.0.0/8 read topic prefixed line]",
		"[deny User:* * all topic literal lines-denied]",
	}
	if e.signOn != nil {
		acls = append(acls, groupACLs...)
		slices.Sort(acls)
	}
	e.checkListed(when, "acl", []string{"permission", "principal", "host", "operation", "resource_type", "pattern", "resource_name"}, acls...)
	e.checkListed(when, "quota", []string{"user", "client_id", "limits"},
		"[<nil> batch/1 map[consumer_byte_rate:2e+06]]",
		"[alice <nil> map[producer_byte_rate:1e+06]]")
	alice := e.clientProfile("alice")
	for _, alice.Mechanism = range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		e.checkEnforced(alice.Mechanism+" "+when, alice, e.Kafka)
	}
	e.checkEnforced("the release's client certificate "+when, e.clientProfile("billing"), e.Kafka)
	e.checkTokens(when, 1, 2, 3)
}

// checkIssuing checks that the release's CA still signs certificates that the nodes accept.
func (e embeddedUpgrade) checkIssuing() {
	e.t.Helper()
	e.retry("security", "certificate", "billing", "--dir", filepath.Join(e.Dir, "renewed"))
	e.checkEnforced("a new client certificate", e.clientProfile("renewed"), e.Kafka)
}

// checkSecurityBackup has the release back up its users, ACLs and CA, and bin/raftsman restore them
// into a new cluster, which the release's clients must be able to use.
func (e embeddedUpgrade) checkSecurityBackup() {
	e.t.Helper()
	dir, key := filepath.Join(e.Dir, "backup"), filepath.Join(e.Dir, "backup.key")
	e.admin("backup", "keygen", key)
	e.retry("backup", "create", dir, "--key-file", key, "--security")
	restored := embeddedUpgrade{site: newSite(e.t, 1), secured: true}
	restored.Node(1).Name = "restored"
	restored.admin("backup", "restore-security", dir, "--key-file", key, "--data-dir", restored.data(1))
	restored.serve[0] = append(restored.serve[0], e.signOn.flags()...)
	restored.up(1, append(loopbackDiscovery(e.t), "--bootstrap", "--secure", "--super-users", "User:admin;User:restore-admin")...)
	restored.retry("backup", "restore", dir, "--key-file", key, "--replication-factor", "1")
	for _, client := range []string{"alice", "billing"} {
		restored.checkEnforced(client+" in a restored cluster", e.clientProfile(client), restored.Kafka)
	}
	if e.signOn != nil {
		restored.checkEnforced("a group in a restored cluster", e.tokenProfile(reader), restored.Kafka)
	}
	restored.Node(1).MustKill()
}

func (e embeddedUpgrade) clientProfile(dir string) profile.Profile {
	e.t.Helper()
	p, err := profile.Read(filepath.Join(e.Dir, dir, profile.FileName))
	if err != nil {
		e.t.Fatal(err)
	}
	return p
}

// checkListed compares some fields of `raftsman NOUN list` with sorted rows.
func (e embeddedUpgrade) checkListed(when, noun string, fields []string, want ...string) {
	e.t.Helper()
	e.until(noun+" list "+when, func() error {
		var items []map[string]any
		if err := json.Unmarshal([]byte(e.retry(noun, "list", "-o", "json")), &items); err != nil {
			return err
		}
		var got []string
		for _, item := range items {
			var row []any
			for _, field := range fields {
				row = append(row, item[field])
			}
			got = append(got, fmt.Sprint(row))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// checkEnforced logs in at each broker, and describes a topic that an ACL allows, one that an
// ACL denies and one without an ACL.
func (e embeddedUpgrade) checkEnforced(what string, p profile.Profile, brokers []string) {
	e.t.Helper()
	client, err := p.Kafka(dial.TCP(10*time.Second), kgo.SeedBrokers(brokers...))
	if err != nil {
		e.t.Fatal(err)
	}
	defer client.Close()
	for _, node := range client.SeedBrokers() {
		for topic, want := range map[string]error{"lines": nil, "lines-denied": kerr.TopicAuthorizationFailed, "other": kerr.TopicAuthorizationFailed} {
			e.until("the ACLs with "+what, func() error {
				req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
				resp, err := req.RequestWith(e.t.Context(), node)
				if err != nil {
					return err
				}
				if got := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !errors.Is(got, want) {
					return fmt.Errorf("topic %s: got %v, want %v", topic, got, want)
				}
				return nil
			})
		}
	}
}
