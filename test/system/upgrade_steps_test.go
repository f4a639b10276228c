//go:build system

package system

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestUpgradeSteps upgrades clusters of the previous release on three hosts under load, by the changelog's steps
// and the upgrade page alone.
func TestUpgradeSteps(t *testing.T) {
	t.Parallel()
	all := listReleases(t)
	released := findRelease(t, all[len(all)-1]).program
	t.Run("open", func(t *testing.T) {
		u := newStepwiseUpgrade(t, released)
		u.install()
		u.upgrade("RAFTSMAN_INSECURE=true")
	})
	t.Run("secured", func(t *testing.T) {
		u := newStepwiseUpgrade(t, released)
		u.install(u.secure()...)
		u.upgrade("")
	})
	t.Run("secured with an open etcd", func(t *testing.T) {
		u := newStepwiseUpgrade(t, released)
		u.install(append(u.secure(), "--etcd-endpoints", u.startOpenEtcd())...)
		u.upgrade("RAFTSMAN_INSECURE_ETCD=true")
	})
}

type stepwiseUpgrade struct {
	*site
	settings []string // the flags of every node, except its data directory
	secured  bool
	loads    []*load
}

func newStepwiseUpgrade(t *testing.T, released string) *stepwiseUpgrade {
	t.Helper()
	u := &stepwiseUpgrade{site: newLANSite(t, 3)}
	u.program = released
	u.settings = []string{"--wal-file-size", walFileSize, "--seeds", strings.Join(u.HTTP, ",")}
	return u
}

// secure returns the flags of a secured node.
func (u *stepwiseUpgrade) secure() []string {
	u.t.Helper()
	u.secured = true
	secret := filepath.Join(u.Dir, "join-secret")
	u.admin("security", "create-secret", secret)
	return []string{"--join-secret-file", secret}
}

// startOpenEtcd returns the URL of an etcd on the network that asks for no login.
func (u *stepwiseUpgrade) startOpenEtcd() string {
	u.t.Helper()
	url := "http://" + u.etcdClient[0]
	u.NewProcess("etcd", "ip", "netns", "exec", u.lab.ns(1), harness.Binary(u.t, "etcd"),
		"--data-dir", u.EtcdDir(1), "--listen-client-urls", url, "--advertise-client-urls", url).MustStart()
	return url
}

// onMachine returns a command of a program with a machine's settings.
func (u *stepwiseUpgrade) onMachine(id int, program string, command ...string) []string {
	return slices.Concat([]string{"ip", "netns", "exec", u.lab.ns(id), program}, command, []string{"--data-dir", u.data(id)}, u.settings)
}

// install starts the release's nodes and the load.
func (u *stepwiseUpgrade) install(flags ...string) {
	u.t.Helper()
	u.settings = append(u.settings, flags...)
	for id := 1; id <= 3; id++ {
		u.serve[id-1] = u.onMachine(id, u.program, "serve")
		u.launch(id)
	}
	for id := 1; id <= 3; id++ {
		u.WaitReady(id)
	}
	u.until("a topic on three nodes", func() error {
		_, err := u.try("", "topic", "create", "load", "--if-not-exists", "--partitions", "3", "--replication-factor", "3")
		return err
	})
	u.loads = startLoads(u.t, u.Kafka, "load", 3, u.login()...)
}

func (u *stepwiseUpgrade) login() []kgo.Opt {
	if !u.secured {
		return nil
	}
	p := u.adminProfile()
	return []kgo.Opt{kgo.DialTLSConfig(tlsOf(u.t, p)), kgo.SASL(scram.Auth{User: p.User, Pass: p.Password}.AsSha512Mechanism())}
}

// upgrade sets the variable that the changelog names, if the cluster needs one, and follows the upgrade page.
func (u *stepwiseUpgrade) upgrade(variable string) {
	t := u.t
	t.Helper()
	current := harness.Binary(t, "raftsman")
	u.admin("cluster", "health", "--timeout", "2m")
	environment := []string{"GOMAXPROCS=1"}
	if variable != "" {
		u.expectStep(current, variable)
		environment = append(environment, variable)
	}
	for id := 1; id <= 3; id++ {
		u.Node(id).Env = child.Environ(environment...)
		mustRun(t, time.Minute, slices.Concat([]string{"env"}, environment, u.onMachine(id, current, "config", "check"))...)
	}
	released := u.program
	u.program = current
	u.restart(1, current)
	u.restart(1, released) // the way back, with the variable still set
	for id := 1; id <= 3; id++ {
		u.restart(id, current)
	}
	u.admin("cluster", "level", "--raise")
	u.admin("cluster", "health", "--timeout", "2m")
	u.admin("topic", "create", "after-the-raise")
	finishAll(t, u.loads...)
	for _, l := range u.loads {
		l.verify(t, u.Kafka, u.login()...)
	}
}

// expectStep checks that the changelog has a variable, and that config check asks for its flag.
func (u *stepwiseUpgrade) expectStep(current, variable string) {
	t := u.t
	t.Helper()
	if !strings.Contains(readText(t, filepath.Join("..", "..", "CHANGELOG.md")), "`"+variable+"`") {
		t.Errorf("the changelog does not name %s", variable)
	}
	name := strings.TrimSuffix(strings.TrimPrefix(variable, "RAFTSMAN_"), "=true")
	flag := "--" + strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	out, err := tryRun(time.Minute, u.onMachine(1, current, "config", "check")...)
	if err == nil || !strings.Contains(fmt.Sprint(out, err), flag) {
		t.Errorf("config check should ask for %s: %v\n%s", flag, err, out)
	}
}

// restart is the upgrade page's step for one node. The load must continue after it.
func (u *stepwiseUpgrade) restart(id int, program string) {
	u.t.Helper()
	node := fmt.Sprint(id)
	u.admin("node", "drain", node)
	u.admin("node", "may-stop", node, "--timeout", "2m")
	u.Stop(id)
	u.serve[id-1] = u.onMachine(id, program, "serve")
	u.up(id)
	u.admin("node", "undrain", node)
	for _, l := range u.loads {
		from := l.sent()
		waitFor(u.t, "acknowledgements", time.Minute, func() bool { return l.ackedFrom(from) > 0 })
	}
}
