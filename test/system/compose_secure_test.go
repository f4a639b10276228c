//go:build system

package system

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestComposeSecure starts docker-compose.secure.yml by its one command, and uses the settings
// that it writes. The cluster outlives its containers, with three nodes and with five, and the
// loss of the first node's volume.
func TestComposeSecure(t *testing.T) {
	t.Parallel()
	const project, image = "raftsman-test-secure", "raftsman-test-secure:dev"
	root, client, port := filepath.Join("..", ".."), filepath.Join(t.TempDir(), "client settings"), harness.Ports(t, 2)
	mustRun(t, 3*time.Minute, "docker", "build", "-q", "-t", image, "-f", filepath.Join(root, "deploy", "Dockerfile.binary"), filepath.Dir(harness.Binary(t, "raftsman")))
	env := []string{
		"env", "COMPOSE_PROJECT_NAME=" + project, "RAFTSMAN_IMAGE=" + image, "SUBNET=10.199.92", "CLIENT_DIR=" + client,
		"KAFKA_PORT=" + strconv.Itoa(port[0]), "HTTP_PORT=" + strconv.Itoa(port[1]),
	}
	script := func(args ...string) []string {
		return slices.Concat(env, []string{filepath.Join(root, "deploy", "secure.sh")}, args)
	}
	secure := func(args ...string) string { t.Helper(); return mustRun(t, 5*time.Minute, script(args...)...) }
	secure("down", "-v", "-t", "0") // of a run that was killed
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(tryRun(time.Minute, script("logs", "--no-color", "--tail=40")...))
		}
		secure("down", "-v", "-t", "0")
	})
	profileFile := filepath.Join(client, profile.FileName)
	admin := func(args ...string) (string, error) {
		return tryRun(time.Minute, append([]string{harness.Binary(t, "raftsman"), "--profile-file", profileFile}, args...)...)
	}
	kcat := func(stdin string, args ...string) string {
		t.Helper()
		return string(command(t, stdin, "kcat", append([]string{"-F", filepath.Join(client, "librdkafka.conf"), "-t", "lines", "-q"}, args...)...))
	}
	var written string
	nodes := 3
	works := func(when string) {
		t.Helper()
		waitFor(t, "all secured nodes and three etcd members "+when, 2*time.Minute, func() bool {
			status, _ := admin("security", "status")
			members, _ := tryRun(20*time.Second, "sh", "-c", `. "$0" && exec "$1" member list`, filepath.Join(client, "etcdctl.env"), harness.Binary(t, "etcdctl"))
			_, unhealthy := admin("cluster", "health")
			return strings.Count(status, "enforced") == nodes && strings.Count(members, ", started") == 3 && strings.Count(members, ", false") == 3 && unhealthy == nil
		})
		kcat(when+"\n", "-P")
		if written += when + "\n"; kcat("", "-C", "-e") != written {
			t.Fatalf("%s the topic does not hold %q", when, written)
		}
		t.Log("works", when)
	}

	if out := secure(); !strings.Contains(out, "export RAFTSMAN_PROFILE_FILE=") {
		t.Errorf("the script says %q", out)
	}
	works("at first")
	secure("up", "gateway-certificate") // a released service name
	if info, err := os.Stat(profileFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the profile: %v, %v", info, err)
	}
	gateway := "127.0.0.1:" + strconv.Itoa(port[1])
	p, err := profile.Read(profileFile)
	if err != nil || len(p.HTTP) != 3 || !slices.Equal(p.Brokers, []string{"127.0.0.1:" + strconv.Itoa(port[0])}) {
		t.Fatalf("the profile names %v and %v: %v", p.Brokers, p.HTTP, err)
	}
	for url, want := range map[string]int{"http://" + gateway: http.StatusBadRequest, "https://" + gateway: http.StatusUnauthorized} {
		if status, _, err := getAs(t, profile.Profile{CA: p.CA}, url+"/nodes"); status != want {
			t.Errorf("%s without a login: %d, %v", url, status, err)
		}
	}
	if logs := secure("logs", "--no-color"); strings.Contains(logs, p.Password) || strings.Contains(logs, "rmjoin1.") {
		t.Error("the containers' logs have the password or a join token")
	}

	secure("rm", "-sf", "node-1")
	mustRun(t, time.Minute, "docker", "volume", "rm", project+"_node-1")
	secure("up", "-d", "--no-deps", "node-1")
	works("with a new first node")

	secure("down", "-t", "0")
	secure()
	works("in new containers")

	secure("up", "-d", "node-4", "node-5")
	nodes = 5
	works("with five nodes")
	if _, err := admin("topic", "create", "spread", "--partitions", "10", "--replication-factor", "1"); err != nil {
		t.Fatal(err)
	}
	spread := spreadTopic{t: t, name: "spread", kcat: []string{"-F", filepath.Join(client, "librdkafka.conf")}}
	spread.write()
	secure("down", "-t", "0")
	secure()
	works("with five nodes in new containers")
	spread.check()

	for _, host := range []string{"11", "12", "13", "14", "15", "20"} {
		servesNoStranger(t, "10.199.92."+host, p.CA)
	}
}

// servesNoStranger tries the ports of a container without a login, with and without TLS.
func servesNoStranger(t *testing.T, host, ca string) {
	t.Helper()
	for scheme, p := range map[string]profile.Profile{"http://": {}, "https://": {CA: ca}} {
		for _, path := range []string{":8080/nodes", ":8080/metrics", ":8080/registry/subjects", ":2379/version", ":2380/version", ":7070/"} {
			if status, _, _ := getAs(t, p, scheme+host+path); status == http.StatusOK {
				t.Errorf("%s serves a stranger", scheme+host+path)
			}
		}
		if pingAs(t, p, host+":9092") == nil {
			t.Errorf("%s:9092 serves a stranger with the settings %+v", host, p)
		}
	}
}
