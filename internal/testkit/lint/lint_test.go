// Package lint holds rules about the code that no linter knows.
package lint

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/raftsman/raftsman/"

// layers, from the top: a package may import only those in the layers below its own.
var layers = [][]string{
	{"cmd/raftsman", "test/simulation"},
	{"internal/cli"},
	{"internal/cli/debugcmd", "internal/cli/benchcmd"},
	{"internal/cli/servecmd", "internal/cli/clustercmd", "internal/cli/backupcmd", "internal/cli/securitycmd", "internal/cli/txncmd", "internal/cli/clientcmd", "internal/cli/schemacmd", "internal/cli/profilecmd", "internal/cli/kubecmd", "internal/cli/mirrorcmd", "internal/cli/applycmd"},
	{"internal/cli/kafkacmd"},
	{"internal/cli/cmdutil", "internal/testkit/clitest"},
	{"internal/cli/output", "internal/torture/operator"},
	{"internal/testkit/testcluster", "internal/torture", "pkg/raftsmantest"},
	{"internal/torture/picture", "internal/localcluster"},
	{"internal/torture/check", "internal/etcd/localetcd"},
	{"internal/torture/history"},
	{"pkg/node"},
	{"internal/admin", "internal/clusterfile", "internal/registry"},
	{"internal/mirror"},
	{"internal/mirror/preflight", "internal/mirror/loss"},
	{"internal/mirror/copier", "internal/mirror/offsets", "internal/mirror/acls", "internal/mirror/leftout"},
	{"internal/mirror/source"},
	{"internal/broker", "internal/broker/lag", "internal/delivery/deadletter"},
	{"internal/testkit/replicatest", "internal/coordinator/transactions"},
	{"internal/testkit/fixture", "internal/testkit/testminio"},
	{"internal/coordinator", "internal/replica/tierstore", "internal/broker/producerid", "internal/replica/rebuild", "internal/replica/nodehealth", "internal/replica/leadership", "internal/replica/rollback", "internal/replica/integrity"},
	{"internal/replica", "internal/replica/tiering", "internal/bootstrap/registration", "internal/cluster/clustertime", "internal/bootstrap/shareddir"},
	{"internal/kafka/proxy", "internal/httpapi/rpc", "internal/backup", "internal/bootstrap/join", "internal/cluster/peers"},
	{"internal/kafka", "internal/httpapi", "internal/cluster/controller", "internal/httpapi/dashboard"},
	{"internal/bootstrap/seed", "internal/cluster/clientlist", "internal/mirror/switchover", "internal/mirror/recopy", "internal/delivery", "internal/delivery/redrive"},
	{"internal/cluster/health", "internal/etcd/etcdmember", "internal/bootstrap/datadir", "internal/bootstrap/enroll"},
	{"internal/replica/partition", "internal/cluster", "internal/etcd/etcdclient", "internal/coordinator/group"},
	{"internal/client/losses", "internal/model/hostlimit", "internal/client/census"},
	{"pkg/replication", "internal/storage/objstore/faulty", "internal/storage/seglog", "pkg/election", "internal/model/config", "internal/bootstrap/discovery", "internal/replica/partition/txnstate"},
	{"internal/storage/wal", "internal/raftnet", "internal/storage/manifest", "internal/replica/partition/producers", "internal/replica/partition/remote", "internal/storage/objstore"},
	{"internal/storage/lineage", "internal/httpapi/owner", "internal/security/access", "internal/registry/catalog"},
	{"internal/security/tlsnet", "internal/security/oauth", "internal/client/profile", "internal/schema"},
	{"internal/security/pki", "internal/security/sasl", "internal/security/quota"},
	{"internal/testkit/simtest", "internal/testkit/testdisk", "internal/testkit/harness", "internal/testkit/testazurite", "internal/storage/identity", "internal/storage/diskspace", "internal/storage/iosched", "internal/bootstrap/resources", "internal/client/adminclient"},
	{"internal/storage/vfs", "internal/model/featurelevel", "internal/base/tracing", "internal/testkit/simgo", "internal/testkit/simnet", "internal/testkit/freeport", "internal/testkit/child", "internal/testkit/testseed", "internal/testkit/testwait", "internal/client/clientutil", "internal/security/guard"},
	{"internal/coordinator/txn", "internal/coordinator/assignor", "internal/security/auth", "internal/security/audit", "internal/base/dial", "internal/base/pace", "internal/base/watchdog", "internal/base/exitcode", "internal/cli/logqueue", "internal/cli/flagvalue", "internal/base/filekind"},
	{"internal/model/progress", "internal/base/textio", "internal/mirror/report"},
	{"internal/model/record", "internal/model/record/recordtest", "internal/base/lru", "internal/base/invariants", "internal/model/share", "internal/security/publicca", "internal/base/suggest", "internal/base/units", "internal/base/metricset", "internal/limits/budget", "internal/testkit/testregistry", "internal/testkit/expect", "internal/testkit/testkafka", "internal/testkit/testdns", "internal/testkit/testidp"},
	{"internal/limits/fair", "internal/base/jobs", "internal/base/trend", "internal/base/version", "internal/testkit/roundtrip", "internal/testkit/inventory"},
}

// TestImportsPointDown keeps the architecture's arrows.
func TestImportsPointDown(t *testing.T) {
	level := make(map[string]int)
	for i, l := range layers {
		for _, p := range l {
			level[module+p] = i
		}
	}
	for path, imports := range packages(t) {
		from, known := level[path]
		if !known {
			if strings.HasPrefix(path, module+"internal/") && path != module+"internal/testkit/lint" && path != module+"internal/testkit/testetcd" {
				t.Errorf("%s has no place among the layers", path)
			}
			continue
		}
		for _, imp := range imports {
			if to, ours := level[imp]; ours && to <= from {
				t.Errorf("%s imports %s, which is not below it", path, imp)
			}
		}
	}
}

// TestSegmentImporters limits the storage engine to the packages that work with segments.
func TestSegmentImporters(t *testing.T) {
	allowed := []string{"pkg/node", "internal/broker", "internal/replica", "internal/storage", "internal/cli/debugcmd"}
	for path, imports := range packages(t) {
		within := func(dir string) bool { return strings.HasPrefix(path+"/", module+dir+"/") }
		if slices.Contains(imports, module+"internal/storage/seglog") && !slices.ContainsFunc(allowed, within) {
			t.Errorf("%s imports storage/seglog; the batch format is in internal/model/record", path)
		}
	}
}

// TestElectionStandsAlone: pkg/election is a library for any service.
func TestElectionStandsAlone(t *testing.T) {
	for _, imp := range packages(t)[module+"pkg/election"] {
		if strings.HasPrefix(imp, module) {
			t.Errorf("pkg/election imports %s", imp)
		}
	}
}

// packages returns the imports of each package, without those of its tests.
func packages(t *testing.T) map[string][]string {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports", module+"...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %s", exit.Stderr)
		}
		t.Fatal(err)
	}
	all := make(map[string][]string)
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all[p.ImportPath] = p.Imports
	}
}
