package clientutil

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// tagAuthor is a tagged field of a group's setting in DescribeConfigs responses and IncrementalAlterConfigs
// requests. With it, mirrors and backups keep cluster.GroupConfig.Authors.
const tagAuthor = 10003

// SetAuthor adds a result of auth.Caller.Author to a setting's tags, unless it is empty.
func SetAuthor(tags *kmsg.Tags, author string) {
	if author != "" {
		tags.Set(tagAuthor, []byte(author))
	}
}

// AddAuthor adds the value of SetAuthor, if there is one, to a map that may be nil.
func AddAuthor(authors map[string]string, setting string, tags *kmsg.Tags) map[string]string {
	if author, found := tagValue(tags, tagAuthor); found {
		if authors == nil {
			authors = map[string]string{}
		}
		authors[setting] = auth.CallerOfAuthor(string(author)).Author()
	}
	return authors
}
