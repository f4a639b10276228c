package cmdutil

import (
	"cmp"

	"github.com/raftsman/raftsman/internal/base/version"
)

// BuildVersion is the version that the linker was given, or empty.
var BuildVersion string

// Version is BuildVersion, or else the version of the source.
func Version() string { return cmp.Or(BuildVersion, version.String()) }
