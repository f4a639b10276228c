package health

import (
	"slices"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// Space is what a node reports of its disks. It is zero while space is ample.
type Space struct {
	Level diskspace.Level `json:"level,omitempty"`
	// Spare is how many more bytes the node can take as a follower.
	Spare     int64 `json:"spare,omitempty"`
	FewInodes bool  `json:"few_inodes,omitempty"`
}

// SetSpace sets Space and ScarceSpace.
func (c *Condition) SetSpace(s Space) {
	c.Space = &s
	c.ScarceSpace = s.Level >= diskspace.Scarce
}

// lacksSpace reports whether the controller finds no room for some replicas.
func (in *Input) lacksSpace() bool {
	for _, c := range in.Conditions {
		if slices.ContainsFunc(c.Problems, func(p jobs.Problem) bool { return p.Is(jobs.SpaceMissing) }) {
			return true
		}
	}
	return false
}

// details continues the text of a node-full finding. s may be nil.
func (s *Space) details() (text string) {
	if s != nil && s.Level >= diskspace.Critical {
		text = "; its replicas follow only where a majority needs them"
	}
	if s != nil && s.FewInodes {
		text += "; it is short of inodes (df -i), so the number of files counts"
	}
	return text
}
