package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/raftsman/raftsman/internal/pace"
)

const (
	// s3Tries is how often something is tried that makes no progress.
	s3Tries     = 6
	retryAfter  = 200 * time.Millisecond
	contentType = "application/octet-stream"
)

type s3Store struct {
	client         *minio.Client
	credentials    *credentialChain
	endpoint       string
	bucket, prefix string

	encryption      encrypt.ServerSide // nil: none is requested
	throttleTimeout time.Duration
}

func openS3(bucket, prefix string, o S3Options) (Store, error) {
	profile, err := loadProfile()
	if err != nil {
		return nil, err
	}
	profile.processTimeout = o.ProcessTimeout
	endpoint := cmp.Or(o.Endpoint, profile.endpoint(), "https://s3.amazonaws.com")
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("S3 endpoint %q: it must be http://HOST:PORT or https://HOST", Redact(endpoint))
	}
	s := &s3Store{credentials: &credentialChain{}, endpoint: u.Scheme + "://" + u.Host, bucket: bucket, prefix: prefix, throttleTimeout: o.ThrottleTimeout}
	lookup, err := o.bucketLookup(u)
	if err != nil {
		return nil, err
	}
	if s.encryption, err = o.encryption(); err != nil {
		return nil, err
	}
	if o.Transport == nil {
		if o.Transport, err = profile.transport(u.Scheme == "https"); err != nil {
			return nil, err
		}
	}
	if s.credentials.sources, err = profile.sources(o.Transport); err != nil {
		return nil, err
	}
	s.client, err = minio.New(u.Host, &minio.Options{
		Creds: credentials.New(s.credentials), Secure: u.Scheme == "https", Region: cmp.Or(o.Region, profile.region()),
		Transport: regionRouter{stallGuard{o.Transport, cmp.Or(o.Stall, 30*time.Second)}, s}, MaxRetries: s3Tries, BucketLookup: lookup,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %q: %w", s.endpoint, err)
	}
	return newCancellable(s), nil
}

// Endpoint returns the address of an S3 store, or "" for a directory.
func Endpoint(store Store) string {
	if s, ok := backend(store).(*s3Store); ok {
		return s.endpoint
	}
	return ""
}

func (s *s3Store) String() string {
	return Redact(strings.TrimRight("s3://"+s.bucket+"/"+s.prefix, "/"))
}

func (s *s3Store) key(name string) string {
	if s.prefix == "" {
		return name
	}
	return s.prefix + "/" + name
}

// Put implements Store. The store gets a checksum of its own to compare.
func (s *s3Store) Put(ctx context.Context, name string, data []byte) error {
	opts := minio.PutObjectOptions{
		ContentType: contentType, SendContentMd5: true, DisableMultipart: true, ServerSideEncryption: s.encryption,
		DisableContentSha256: s3utils.IsAmazonEndpoint(*s.client.EndpointURL()), // regionRouter cannot sign a body's chunks again
	}
	return s.explain("write", name, s.do(ctx, func() error {
		_, err := s.client.PutObject(ctx, s.bucket, s.key(name), bytes.NewReader(data), int64(len(data)), opts)
		return err
	}))
}

// Upload implements Store. The signature covers the MD5 sum, so the data needs no SHA-256.
func (s *s3Store) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	opts := minio.PutObjectOptions{ContentType: contentType, DisableContentSha256: true, ServerSideEncryption: s.encryption}
	return s.explain("write", name, s.do(ctx, func() error {
		_, err := minio.Core{Client: s.client}.PutObject(ctx, s.bucket, s.key(name), io.NewSectionReader(data, 0, data.Size()), data.Size(),
			base64.StdEncoding.EncodeToString(sum[:]), "", opts)
		return err
	}))
}

// Delete implements Store.
func (s *s3Store) Delete(ctx context.Context, name string) error {
	err := s.explain("delete", name, s.do(ctx, func() error {
		return s.client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{})
	}))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Get implements Store. A download that is cut off goes on where it was.
func (s *s3Store) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var data []byte
	for tries, most := 1, 0; ; tries++ {
		var opts minio.GetObjectOptions
		if len(data) > 0 {
			opts.Set("Range", fmt.Sprintf("bytes=%d-", len(data)))
		}
		body, _, header, err := s.open(ctx, name, opts)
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
		if err == nil || errors.Is(err, ErrTooLong) || tries == s3Tries || pace.Sleep(ctx, time.Duration(tries)*retryAfter) != nil {
			return data, s.explain("read", name, err)
		}
	}
}

func (s *s3Store) open(ctx context.Context, name string, opts minio.GetObjectOptions) (body io.ReadCloser, info minio.ObjectInfo, header http.Header, err error) {
	err = s.do(ctx, func() error {
		body, info, header, err = minio.Core{Client: s.client}.GetObject(ctx, s.bucket, s.key(name), opts)
		return err
	})
	return body, info, header, err
}

func readAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = tooLong(limit)
	}
	return data, err
}

// List implements Store. A listing that is cut off goes on behind its last name.
func (s *s3Store) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	opts := minio.ListObjectsOptions{Prefix: s.key(prefix), Recursive: true}
	for tries, throttle := 1, s.throttle(); ; tries++ {
		var failed error
		for o := range s.client.ListObjectsIter(ctx, s.bucket, opts) {
			if failed = o.Err; failed != nil {
				break
			}
			if err := each(strings.TrimPrefix(o.Key, s.key("")), o.Size); err != nil {
				return err
			}
			opts.StartAfter, tries, throttle.since = o.Key, 0, time.Time{}
		}
		if failed == nil {
			return ctx.Err()
		}
		if throttle.retries(ctx, failed) {
			tries = 0
			continue
		}
		var retried *url.Error // by the client; it does not retry a body
		if minio.ToErrorResponse(failed).StatusCode != 0 || errors.As(failed, &retried) || tries == s3Tries || pace.Sleep(ctx, time.Duration(tries)*retryAfter) != nil {
			return s.explain("list", prefix, failed)
		}
	}
}

// explain says which bucket and store an error is about.
func (s *s3Store) explain(what, name string, err error) error {
	switch answer := minio.ToErrorResponse(err); {
	case err == nil:
		return nil
	case answer.StatusCode == http.StatusNotFound && answer.XMLName.Local == "": // the client has made up the code
		err = errors.New("the response is a 404 without an S3 error: check the endpoint, --s3-addressing and any proxy")
	case answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%s in %s: %w", name, s, fs.ErrNotExist)
	case errors.Is(err, fs.ErrNotExist): // a file of the credentials, which must not pass for a missing object
		err = errors.New(err.Error())
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		err = fmt.Errorf("%w; %s", s.credentials.redact(err), s.credentials.refused())
	case answer.StatusCode != 0:
		err = s.credentials.redact(err)
	}
	return fmt.Errorf("%s %s in %s at %s: %w", what, name, s, s.endpoint, err)
}
