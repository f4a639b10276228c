package clientutil

import "github.com/raftsman/raftsman/internal/security/auth"

// AddAuthor adds the author of a setting, as a tagged field has it, to a map that may be nil.
func AddAuthor(authors map[string]string, setting, author string) map[string]string {
	if authors == nil {
		authors = map[string]string{}
	}
	authors[setting] = auth.CallerOfAuthor(author).Author()
	return authors
}
