//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// embeddedUpgrade is a cluster of three nodes that run etcd themselves.
type embeddedUpgrade struct {
	*site
	secured bool
	signOn  *signOn // nil unless the nodes take tokens
}

// testEmbeddedEtcdUpgrade has the release create a cluster with an embedded etcd, secured
// if it supports that. All nodes are killed and return with bin/raftsman, so that no node
// of the release can resupply anything.
func testEmbeddedEtcdUpgrade(t *testing.T, r releasedBinary) {
	t.Parallel()
	e := embeddedUpgrade{site: newSite(t, 3), secured: r.level >= featurelevel.Security}
	if r.level >= featurelevel.TokenGroups {
		e.signOn = startSignOn(t)
	}
	e.bootstrap(r.program)
	e.works("on the release")
	if e.secured {
		e.writeAccess()
		e.checkAccess("on the release")
	}
	if r.level >= featurelevel.Merges {
		e.checkSecurityBackup()
	}
	if r.level >= featurelevel.Protection {
		e.retry("cluster", "config", "set", config.DeleteTopicEnable+"=false")
	}
	want := e.identity()

	for _, p := range e.Nodes {
		p.MustKill()
	}
	e.program = harness.Binary(t, "raftsman")
	for id := 1; id <= 3; id++ {
		e.serve[id-1][0] = e.program
		e.launch(id)
		if id == 1 && e.secured { // etcd has no quorum yet, so the node depends on its own copy
			e.checkEnforced("one node without etcd", e.clientProfile("alice"), e.Kafka[:1])
			e.checkTokens("on one node without etcd", 1)
		}
	}
	for id := 1; id <= 3; id++ {
		e.WaitReady(id)
	}
	e.works("after the upgrade")
	if got := e.identity(); got != want {
		t.Fatalf("after the upgrade the cluster has\n%s\nand the release had\n%s", got, want)
	}
	if e.secured {
		e.checkAccess("after the upgrade")
		e.checkIssuing()
	}
	if r.level >= featurelevel.Protection {
		e.checkDeletionDisabled()
	}
}

// loopbackDiscovery returns flags that keep discovery on loopback, on a new port.
func loopbackDiscovery(t *testing.T) []string {
	return []string{"--discover-interface", "lo", "--discover-group", fmt.Sprint("239.255.77.77:", harness.Ports(t, 1)[0]), "--discover-timeout", "1s"}
}

func (e embeddedUpgrade) bootstrap(program string) {
	e.t.Helper()
	e.program = program
	discovery := loopbackDiscovery(e.t)
	for i, args := range e.serve {
		args[0] = program
		e.serve[i] = append(append(args, discovery...), "--rebuild-damaged=false", "--offsets-topic-partitions", "1")
		e.serve[i] = append(e.serve[i], e.signOn.flags()...)
	}
	scheme, join := "http", []string{"--join", e.HTTP[0]}
	if e.secured {
		e.up(1, "--bootstrap", "--secure")
		scheme, join = "https", e.joining(1)
	} else {
		e.up(1, "--bootstrap", "--discover")
	}
	e.up(2, join...)
	e.up(3, join...)
	e.awaitMembers(e.embeddedEtcdctl, scheme, 1, 2, 3)
	if e.secured {
		e.awaitHolders(1, 2, 3)
	}
}

func (e embeddedUpgrade) embeddedEtcdctl(args ...string) (string, error) {
	if e.secured {
		return e.adminEtcdctl(args...)
	}
	return tryRun(20*time.Second, append([]string{harness.Binary(e.t, "etcdctl"), "--endpoints", strings.Join(e.etcdClient, ",")}, args...)...)
}

// identity describes what would change if etcd, one of its members or the CA were created again.
func (e embeddedUpgrade) identity() (text string) {
	e.t.Helper()
	e.until("etcd's members and a key", func() error {
		members, err := e.embeddedEtcdctl("member", "list")
		if err != nil {
			return err
		}
		out, err := e.embeddedEtcdctl("get", keyBase+"topics/lines", "-w", "json")
		var got struct {
			Kvs []struct {
				Created int64 `json:"create_revision"`
			}
		}
		if err != nil || json.Unmarshal([]byte(out), &got) != nil || len(got.Kvs) != 1 {
			return fmt.Errorf("%v\n%s", err, out)
		}
		text = fmt.Sprintf("%s\na topic of revision %d\n", members, got.Kvs[0].Created)
		return nil
	})
	if e.secured {
		text += e.retry("security", "ca")
	}
	return text
}

// retry repeats an idempotent command until it succeeds, and returns its output.
func (e embeddedUpgrade) retry(args ...string) (out string) {
	e.t.Helper()
	e.until(strings.Join(args, " "), func() (err error) {
		out, err = e.try("", args...)
		return err
	})
	return out
}
