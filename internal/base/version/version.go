// Package version names the source that a program was built from. The file VERSION is the only place
// that holds the number. deploy/packages/version.sh derives the same name from it without Go.
package version

import (
	_ "embed" // for VERSION
	"runtime/debug"
	"strings"
	"time"
)

//go:embed VERSION
var file string

// String returns v1.2.3 for a release, and v1.2.3-dev.20260102150405.gabcdef0 for a commit that leads
// to it. Uncommitted changes add +dirty. A build without git lacks the time and the commit. A program
// from go install MODULE@VERSION has the module's version.
func String() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return name(file, info.Main, info.Settings)
}

func name(number string, main debug.Module, settings []debug.BuildSetting) string {
	if main.Sum != "" { // only a downloaded module has a checksum
		return main.Version
	}
	build := make(map[string]string, len(settings))
	for _, s := range settings {
		build[s.Key] = s.Value
	}
	v, commit := "v"+strings.TrimSpace(number), build["vcs.revision"]
	if at, err := time.Parse(time.RFC3339, build["vcs.time"]); err == nil && strings.HasSuffix(v, "-dev") {
		v += "." + at.UTC().Format("20060102150405") + ".g" + commit[:min(7, len(commit))]
	}
	if build["vcs.modified"] == "true" {
		v += "+dirty"
	}
	return v
}
