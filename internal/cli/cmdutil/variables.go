package cmdutil

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
)

// kubernetes sets such variables for each service; one may be named raftsman.
var kubernetes = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT|PORT_[0-9]+_(TCP|UDP)(_(PROTO|PORT|ADDR))?)$`)

// checkVariables returns an error for each variable that looks like a misspelt setting.
func checkVariables(names []string) (errs []error) {
	for _, kv := range os.Environ() {
		variable, value, _ := strings.Cut(kv, "=")
		rest, ours := strings.CutPrefix(variable, "RAFTSMAN_")
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if !ours || value == "" || slices.Contains(names, name) || slices.Contains(otherVariables, variable) || kubernetes.MatchString(variable) {
			continue
		}
		if near := suggest.Nearest(name, names); near != "" {
			errs = append(errs, fmt.Errorf("environment %s: unknown setting; did you mean %s?", variable, environment(near)))
		}
	}
	return errs
}

// otherVariables are read elsewhere.
var otherVariables = []string{"RAFTSMAN_CONFIG", "RAFTSMAN_BROKERS", "RAFTSMAN_HTTP", "RAFTSMAN_IMAGE", "RAFTSMAN_PROFILE", "RAFTSMAN_PROFILE_FILE", "RAFTSMAN_USER", "RAFTSMAN_PASSWORD", "RAFTSMAN_SEED"}
