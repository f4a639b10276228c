package lint

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestNodesAreDialledInOnePlace keeps the ways to a node's Kafka and HTTP ports in internal/base/dial.
func TestNodesAreDialledInOnePlace(t *testing.T) {
	dials := regexp.MustCompile(`kgo\.NewClient\(|http\.Transport\{|http\.Default(Client|Transport)|http\.(Get|Post)\(`)
	exempt := []string{"internal/base/dial/", "internal/testkit/", "internal/etcd/etcdmember/" /* dials etcd */, "internal/security/oauth/" /* dials the issuer */, "internal/cli/kubecmd/api.go" /* dials Kubernetes */, "internal/schema/" /* dials the registry */}
	tree := os.DirFS("../../..")
	for _, top := range []string{"cmd", "internal", "pkg"} {
		err := fs.WalkDir(tree, top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") ||
				slices.ContainsFunc(exempt, func(dir string) bool { return strings.HasPrefix(name, dir) }) {
				return err
			}
			source, err := fs.ReadFile(tree, name)
			if found := dials.Find(source); found != nil {
				t.Errorf("%s has %s: use internal/base/dial", name, found)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
