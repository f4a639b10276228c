package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/raftsman/raftsman/internal/pace"
)

// S3Options say how to reach an S3-compatible store. Defaults come from the environment
// and the shared configuration files, as for the AWS CLI.
type S3Options struct {
	// Endpoint is http://HOST:PORT or https://HOST; default Amazon's.
	Endpoint string
	// Region is needed by some stores.
	Region string
	// Stall is how long a request may move no byte before it is tried again; default 30 s.
	Stall time.Duration
	// Transport is for tests; may be nil.
	Transport http.RoundTripper
}

// s3Tries is how often something is tried that makes no progress.
const s3Tries = 6

type s3Place struct {
	client         *minio.Client
	credentials    *credentialChain
	endpoint       string
	bucket, prefix string
}

func openS3(bucket, prefix string, o S3Options) (Place, error) {
	profile, err := loadProfile()
	if err != nil {
		return nil, err
	}
	endpoint := firstOf(o.Endpoint, profile.endpoint(), "https://s3.amazonaws.com")
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("S3 endpoint %q: it must be http://HOST:PORT or https://HOST", endpoint)
	}
	s := &s3Place{credentials: &credentialChain{}, endpoint: u.Scheme + "://" + u.Host, bucket: bucket, prefix: prefix}
	if o.Transport == nil {
		if o.Transport, err = profile.transport(u.Scheme == "https"); err != nil {
			return nil, err
		}
	}
	if s.credentials.sources, err = profile.sources(o.Transport); err != nil {
		return nil, err
	}
	s.client, err = minio.New(u.Host, &minio.Options{
		Creds: credentials.New(s.credentials), Secure: u.Scheme == "https", Region: firstOf(o.Region, profile.region()),
		Transport: stallGuard{o.Transport, cmp.Or(o.Stall, 30*time.Second)}, MaxRetries: s3Tries,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %q: %w", endpoint, err)
	}
	return s, nil
}

// Endpoint returns the address of the store that holds a place, or "" for a directory.
func Endpoint(p Place) string {
	if s, ok := p.(*s3Place); ok {
		return s.endpoint
	}
	return ""
}

func firstOf(texts ...string) string {
	for _, t := range texts {
		if t != "" {
			return t
		}
	}
	return ""
}

func (s *s3Place) String() string {
	return strings.TrimRight("s3://"+s.bucket+"/"+s.prefix, "/")
}

func (s *s3Place) key(name string) string {
	if s.prefix == "" {
		return name
	}
	return s.prefix + "/" + name
}

// Put implements Place. The store gets a checksum of its own to compare.
func (s *s3Place) Put(ctx context.Context, name string, data []byte) error {
	_, err := s.client.PutObject(ctx, s.bucket, s.key(name), bytes.NewReader(data), int64(len(data)),
		minio.PutObjectOptions{ContentType: "application/octet-stream", SendContentMd5: true, DisableMultipart: true})
	return s.explain("write", name, err)
}

// Delete implements Place.
func (s *s3Place) Delete(ctx context.Context, name string) error {
	err := s.explain("delete", name, s.client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{}))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Get implements Place. A download that is cut off goes on where it was.
func (s *s3Place) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var data []byte
	for tries, most := 1, 0; ; tries++ {
		var opts minio.GetObjectOptions
		if len(data) > 0 {
			opts.Set("Range", fmt.Sprintf("bytes=%d-", len(data)))
		}
		body, _, header, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, s.key(name), opts)
		if err != nil { // the client has retried
			return nil, s.explain("read", name, err)
		}
		if header.Get("Content-Range") == "" { // the whole object
			data = nil
		}
		more, err := readAll(body, limit-int64(len(data)))
		_ = body.Close() // it was only read
		if data == nil {
			data = more
		} else {
			data = append(data, more...)
		}
		if len(data) > most {
			tries, most = 0, len(data)
		}
		if err == nil || errors.Is(err, errTooLong) || tries == s3Tries || pace.Sleep(ctx, time.Duration(tries)*retryAfter) != nil {
			return data, s.explain("read", name, err)
		}
	}
}

// List implements Place. A listing that is cut off goes on behind its last name.
func (s *s3Place) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing if each did
	opts := minio.ListObjectsOptions{Prefix: s.key(prefix), Recursive: true}
	for tries := 1; ; tries++ {
		var failed error
		for o := range s.client.ListObjects(ctx, s.bucket, opts) {
			if failed = o.Err; failed != nil {
				break
			}
			if err := each(strings.TrimPrefix(o.Key, s.key("")), o.Size); err != nil {
				return err
			}
			opts.StartAfter, tries = o.Key, 0
		}
		if failed == nil {
			return ctx.Err()
		}
		var retried *url.Error // by the client; it does not retry a body
		if minio.ToErrorResponse(failed).StatusCode != 0 || errors.As(failed, &retried) || tries == s3Tries || pace.Sleep(ctx, time.Duration(tries)*retryAfter) != nil {
			return s.explain("list", prefix, failed)
		}
	}
}

// explain says which bucket and store an error is about.
func (s *s3Place) explain(what, name string, err error) error {
	switch answer := minio.ToErrorResponse(err); {
	case err == nil:
		return nil
	case answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%s in %s: %w", name, s, fs.ErrNotExist)
	case errors.Is(err, fs.ErrNotExist): // a file of the credentials, which must not pass for a missing object
		err = errors.New(err.Error())
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		err = fmt.Errorf("%w; %s", err, s.credentials.origin())
	}
	return fmt.Errorf("%s %s in %s at %s: %w", what, name, s, s.endpoint, err)
}
