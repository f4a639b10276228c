//go:build system

package system

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
)

// securedUnits runs the manual's commands for a secured cluster, and leaves the machines as
// they were after the installation.
func securedUnits(t *testing.T, vms []*vm) {
	t.Helper()
	steps := manualCommands(t, "install.md", "With security")
	if len(steps) != 8 {
		t.Fatalf("the manual has other steps: %q", steps)
	}
	secret := vms[0].run("sh", "-ec", steps[0]+" >/dev/null; cat /etc/raftsman/join-secret")
	for _, v := range vms {
		v.run("sh", "-ec", "echo "+secret+" >/etc/raftsman/join-secret\n"+strings.Join(steps[1:6], "\n"))
	}
	admin := func(line string) (string, error) { return vms[0].try("sh", "-ec", steps[6]+"\n"+line) }
	waitFor(t, "three secured nodes", time.Minute, func() bool {
		out, _ := admin(steps[7])
		return strings.Count(out, "enforced") >= len(vms)
	})
	if _, err := admin("raftsman topic create secured --replication-factor 3; echo kept | raftsman produce secured"); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "three etcd members", time.Minute, func() bool {
		return strings.Contains(vms[1].journal("raftsman")+vms[2].journal("raftsman"), "members=3")
	})
	vms[0].run("systemctl", "restart", "raftsman")
	vms[1].run("systemctl", "restart", "raftsman")
	if out, err := admin("raftsman consume secured"); out != "kept" {
		t.Errorf("after the restarts the topic has %q: %v", out, err)
	}
	password := vms[0].run("sed", "-n", "s/^password: //p", "/var/lib/raftsman/client/profile.yaml")
	for _, v := range vms {
		if status, _, err := getAs(t, profile.Profile{}, "http://"+v.ip+":8080/nodes"); status != http.StatusBadRequest {
			t.Errorf("%s without TLS: %d, %v", v.name, status, err)
		}
		if journal := v.journal("raftsman"); strings.Contains(journal, secret) || strings.Contains(journal, password) {
			t.Errorf("the journal of %s has the join secret or the password", v.name)
		}
	}
	for _, v := range vms {
		v.run("sh", "-ec", `systemctl kill -s KILL raftsman; systemctl disable --now raftsman; systemctl reset-failed
			find /var/lib/raftsman -mindepth 1 -delete`)
	}
}
