package lint

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	// docPath is a reference from the repository's root, as in help texts, errors, comments and alerts.
	docPath    = regexp.MustCompile(`\bdocs/(adr/\d{4}\b|[\w/-]+\.md(#[\w-]+)?)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	codeBlock  = regexp.MustCompile("(?s)```.*?```")
	redirect   = regexp.MustCompile(`^See \[.*\)\.\n$`)
	notInSlugs = regexp.MustCompile(`[^\w -]`)
)

// TestLinks checks every link in Markdown, and every path into docs/ in any other text file.
func TestLinks(t *testing.T) {
	root := os.DirFS("../../..")
	index, err := fs.ReadFile(root, "docs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "dist"}, name) {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() || path.Ext(name) == ".png" {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		for _, link := range linksIn(name, string(text)) {
			checked++
			if !resolves(root, link) {
				t.Errorf("%s: broken link to %s", name, link)
			}
		}
		page, inDocs := strings.CutPrefix(name, "docs/")
		if inDocs && strings.HasSuffix(page, ".md") && page != "README.md" && !strings.HasPrefix(page, "adr/") && !redirect.Match(text) && !strings.Contains(string(index), "("+page+")") {
			t.Errorf("docs/README.md does not list %s", page)
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Fatalf("checked %d links: %v", checked, err)
	}
}

// linksIn returns a file's links into the repository, relative to its root.
func linksIn(name, text string) []string {
	links := docPath.FindAllString(text, -1)
	if path.Ext(name) != ".md" {
		return links
	}
	for _, m := range markdownLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		switch target := m[1]; {
		case strings.Contains(target, "://"):
		case target[0] == '#':
			links = append(links, name+target)
		default:
			links = append(links, path.Join(path.Dir(name), target))
		}
	}
	return links
}

func resolves(root fs.FS, link string) bool {
	file, anchor, _ := strings.Cut(link, "#")
	if strings.HasPrefix(file, "docs/adr/") && path.Ext(file) == "" {
		matches, _ := fs.Glob(root, file+"-*.md")
		return len(matches) == 1
	}
	if anchor == "" {
		_, err := fs.Stat(root, file)
		return err == nil
	}
	text, _ := fs.ReadFile(root, file)
	return slices.ContainsFunc(heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1), func(m []string) bool {
		return strings.ReplaceAll(notInSlugs.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}
