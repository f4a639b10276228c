package objstore

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Open returns the store in a directory, or at s3://BUCKET/PREFIX. It reads AWS's local configuration
// files, but touches neither the network nor the store.
func Open(where string, s3 S3Options) (Store, error) {
	scheme, _, isURL := strings.Cut(where, "://")
	switch {
	case where == "":
		return nil, errors.New("name a directory, or s3://BUCKET/PREFIX")
	case !isURL || scheme == "file":
		root, err := filepath.Abs(strings.TrimPrefix(where, "file://"))
		if err != nil {
			return nil, err
		}
		return Dir(vfs.OS, root), nil
	case scheme == "s3":
		u, err := url.Parse(where)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("%q: name a bucket, as in s3://BUCKET/PREFIX", Redact(where))
		}
		return openS3(u.Host, strings.Trim(u.Path, "/"), s3)
	}
	return nil, fmt.Errorf("%q: name a directory, or s3://BUCKET/PREFIX", Redact(where))
}

// Redact returns a location or an endpoint without user, password and query. It does not parse it as
// a URL, because a secret key may contain slashes.
func Redact(where string) string {
	scheme, rest := "", where
	if i := strings.Index(where, "://"); i >= 0 {
		scheme, rest = where[:i+len("://")], where[i+len("://"):]
	}
	if host, _, _ := strings.Cut(rest, "/"); strings.ContainsAny(host, ":@") {
		rest = rest[strings.LastIndexByte(rest, '@')+1:]
	}
	if scheme != "" {
		rest, _, _ = strings.Cut(rest, "?")
	}
	return scheme + rest
}
