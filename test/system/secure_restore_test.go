//go:build system

package system

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/profile"
)

// disaster is a secured site of two machines that is lost and restored. Only the files in safe
// survive: the backup, its key, and the settings of clients.
type disaster struct {
	*site
	safe string
	ca   *opensslCA // with it the site also has an external etcd; nil: the built-in CA and the embedded etcd
}

// TestRestoreSecuredCluster follows the manual after the loss of all nodes and etcd.
func TestRestoreSecuredCluster(t *testing.T) {
	t.Parallel()
	t.Run("built-in CA and embedded etcd", func(t *testing.T) {
		(&disaster{site: newSite(t, 2), safe: t.TempDir()}).run()
	})
	t.Run("own CA and external etcd", func(t *testing.T) {
		if _, err := exec.LookPath("openssl"); err != nil {
			t.Skip("openssl is not installed")
		}
		d := &disaster{site: newSite(t, 2), safe: t.TempDir(), ca: newOpensslCA(t)}
		d.SpawnEtcd(1, "http")
		for id := 1; id <= 2; id++ {
			cert, key := d.ca.issue(id)
			pair := writeText(t, d.file(fmt.Sprint("node-", id, ".pem")), cert+key)
			d.serve[id-1] = append(d.serve[id-1], "--etcd-endpoints", d.EtcdURL[0], "--tls-cert", pair, "--tls-key", pair, "--tls-ca", filepath.Join(d.ca.dir, "ca.pem"))
		}
		d.run()
	})
}

func (d *disaster) run() {
	const byName = "--tls-principal=cn"
	d.up(1, "--bootstrap", "--secure", byName)
	d.upSecond(byName)
	d.populate()
	d.until("node 2 to know the clients", func() error { return d.checkLogins(2) })
	policy := func() string { return d.admin("acl", "list") + d.admin("quota", "list") + d.admin("security", "ca") }
	before, backUp := policy(), d.manual("Encryption")
	d.admin(backUp[0]...)
	d.fails("User:alice is not a superuser", d.as("alice", backUp[1]...)...)
	d.admin(backUp[1]...)
	d.admin(backUp[2]...)
	d.awaitAudit("POST /security/export")
	steps := d.manual("Restore a secured cluster")
	prepare, first, second, restore, cleanUp := steps[0], steps[1][3:], steps[2][7:], steps[3], steps[4] // of serve, the flags that site lacks
	d.fails("is not empty", prepare...)

	d.destroy()
	d.checkRefusals(prepare)
	d.admin(prepare...)
	d.refuses(1, "give "+byName, "--bootstrap")
	d.refuses(1, "add Local:restore-admin to --super-users", "--bootstrap", byName)
	if out := d.admin(prepare...); !strings.Contains(out, byName) {
		d.t.Errorf("the printed flags lack %s: %s", byName, out)
	}
	d.up(1, append(first, byName)...)
	d.upSecond(append(second, byName)...)
	for id := 1; id <= 2; id++ {
		if err := d.checkLogins(id); err != nil {
			d.t.Error(err)
		}
	}
	d.awaitAudit("backup restore-security")
	d.awaitNodes("two secured nodes", 2, enforces)
	d.admin(restore...)
	if after := policy(); after != before {
		d.t.Errorf("before the loss:\n%s\nafter the restore:\n%s", before, after)
	}
	for _, client := range []string{"alice", "billing"} {
		if got := d.admin(d.as(client, "consume", "lines")...); got != "before the loss\n" {
			d.t.Errorf("%s reads %q", client, got)
		}
	}
	d.fails("AUTHORIZATION_FAILED", d.as("alice", "produce", "lines")...)
	d.admin(d.as("admin", append(cleanUp, "--yes")...)...)
}

func (d *disaster) file(name string) string { return filepath.Join(d.safe, name) }

// as returns a command with a client's settings.
func (d *disaster) as(client string, args ...string) []string {
	return slices.Concat(args, []string{"--profile-file", d.file(client + "/" + profile.FileName)})
}

// manual returns the arguments of the raftsman commands in a section of backup.md.
func (d *disaster) manual(heading string) (commands [][]string) {
	local := strings.NewReplacer("/var/backups/encrypted", d.file("backup"), "backup.key", d.file("backup.key"), "/var/lib/raftsman", d.data(1), "'", "", "\\\n", "")
	for _, line := range manualCommands(d.t, "backup.md", heading) {
		if args := strings.Fields(local.Replace(line)); args[0] == "raftsman" {
			commands = append(commands, args[1:])
		}
	}
	return commands
}

func (d *disaster) fails(want string, args ...string) {
	d.t.Helper()
	if _, err := d.try("a line\n", args...); err == nil || !strings.Contains(err.Error(), want) {
		d.t.Errorf("%v should fail and say %q: %v", args, want, err)
	}
}

func (d *disaster) upSecond(flags ...string) {
	if d.ca == nil {
		flags = d.joining(1, flags...)
	}
	d.up(2, flags...)
}

func (d *disaster) populate() {
	d.works("before the loss")
	d.admin("acl", "create", "--allow", "User:*", "--topic", "lines", "--operation", "read,write")
	d.admin("acl", "create", "--deny", "User:alice", "--topic", "lines", "--operation", "write")
	d.admin("quota", "set", "--user", "alice", "--producer-byte-rate", "10MiB")
	d.admin("security", "client-settings", "--dir", d.file("admin"))
	for _, user := range []string{"revoked", "alice"} {
		d.admin("user", "create", user, "--client-dir", d.file(user))
	}
	writeText(d.t, d.data(2, "security", "deny"), "User:revoked\n")
	if d.ca == nil {
		d.admin("security", "certificate", "billing", "--dir", d.file("billing"))
		return
	}
	cert, key := d.ca.issue(0, "URI:raftsman://default/node/1,", "")
	pair := writeText(d.t, d.file("billing/cert.pem"), cert+key)
	p := profile.Profile{Brokers: d.Kafka, HTTP: d.HTTP, CA: filepath.Join(d.ca.dir, "ca.pem"), Cert: pair, Key: pair}
	if err := p.WriteDir(d.file("billing")); err != nil {
		d.t.Fatal(err)
	}
}

func (d *disaster) checkLogins(id int) error {
	for _, client := range []string{"alice", "billing", "admin", "revoked"} {
		p, err := profile.Read(d.file(client + "/" + profile.FileName))
		if err != nil {
			return err
		}
		status, body, err := getAs(d.t, p, "https://"+d.HTTP[id-1]+"/whoami")
		if err != nil || (client == "revoked") != (status == http.StatusUnauthorized) || client != "revoked" && status != http.StatusOK {
			return fmt.Errorf("%s at node %d: %d %s %v", client, id, status, body, err)
		}
	}
	return nil
}

func (d *disaster) awaitAudit(request string) {
	d.until("the audit log to have "+request, func() error {
		text, err := os.ReadFile(d.data(1, "audit.log"))
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, request) && strings.Contains(line, `"result":"ok"`) {
				return nil
			}
		}
		return fmt.Errorf("it has %s (%v)", text, err)
	})
}

func (d *disaster) destroy() {
	for id := 1; id <= 2; id++ {
		d.Node(id).MustKill()
		<-d.Node(id).Done()
		if err := os.RemoveAll(d.data(id)); err != nil {
			d.t.Fatal(err)
		}
	}
	if d.ca != nil {
		d.Etcds[0].MustKill()
		d.replaceEtcd("")
	}
}

func (d *disaster) checkRefusals(prepare []string) {
	d.fails("give its key with --key-file", "backup", "list", d.file("backup"))
	d.fails("takes the name of a file", "backup", "create", d.file("new"), "--key-file=")
	d.admin("backup", "keygen", d.file("other.key"))
	d.fails("wrong key", slices.Concat(prepare, []string{"--key-file", d.file("other.key")})...)
	manifests, err := filepath.Glob(d.file("backup/backups/*/manifest-*.age"))
	if len(manifests) != 1 {
		d.t.Fatal(manifests, err)
	}
	good := readText(d.t, manifests[0])
	changed := []byte(good)
	changed[len(changed)/2] ^= 1
	writeText(d.t, manifests[0], string(changed))
	d.fails("its content was changed", prepare...)
	writeText(d.t, manifests[0], good)
}
