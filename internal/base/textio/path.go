package textio

import (
	"os"
	"strings"
)

// ExpandHome replaces a leading ~ of a path, as a shell would have. It leaves the path alone if a
// file of that literal name exists, or if there is no home directory.
func ExpandHome(path string) string {
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return path
	}
	home, err := os.UserHomeDir()
	if _, missing := os.Lstat(path); err != nil || missing == nil {
		return path
	}
	return home + path[1:]
}
