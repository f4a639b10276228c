package lint

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Messages, alerts and packages of the last release name these pages.
func TestReleasedAddressesStay(t *testing.T) {
	for dir, pages := range map[string]string{
		"operations": "backup compose etcd install kubernetes monitoring nodes recovery security tiered-storage troubleshooting",
		"reference":  "etcd-keys health http kafka limits",
	} {
		for page := range strings.FieldsSeq(pages) {
			if _, err := os.Stat("../../../docs/" + dir + "/" + page + ".md"); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestOnlyTheUpgradePageNamesReleases(t *testing.T) {
	release := regexp.MustCompile(`(?i)\s0\.\d\.\d\b[^.]|(earlier|older) releases?|feature level \d`)
	docs := os.DirFS("../../../docs")
	for _, pattern := range []string{"*.md", "operations/*.md"} {
		pages, err := fs.Glob(docs, pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			text, err := fs.ReadFile(docs, page)
			if err != nil {
				t.Fatal(err)
			}
			if found := release.Find(text); found != nil && page != "operations/upgrade.md" {
				t.Errorf("%s says %q: move that to the upgrade page", page, found)
			}
		}
	}
}
