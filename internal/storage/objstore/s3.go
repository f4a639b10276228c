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
)

type s3Store struct {
	downloads
	client         *minio.Client
	credentials    *awsCredentials
	endpoint       string
	bucket, prefix string

	encryption      encrypt.ServerSide // nil: none is requested
	throttleTimeout time.Duration
}

func openS3(bucket, prefix string, o Options) (Store, error) {
	found, err := loadAWS(o.Region, o.ProcessTimeout)
	if err != nil {
		return nil, err
	}
	endpoint := cmp.Or(o.Endpoint, found.s3Endpoint(), "https://s3.amazonaws.com")
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("S3 endpoint %q: it must be http://HOST:PORT or https://HOST", Redact(endpoint))
	}
	s := &s3Store{credentials: newS3Credentials(found), endpoint: u.Scheme + "://" + u.Host, bucket: bucket, prefix: prefix, throttleTimeout: o.ThrottleTimeout}
	s.downloads = downloads{s}
	lookup, err := o.bucketLookup(u)
	if err != nil {
		return nil, err
	}
	if s.encryption, err = o.encryption(); err != nil {
		return nil, err
	}
	if o.Transport == nil {
		if o.Transport, err = found.s3Transport(u.Scheme == "https"); err != nil {
			return nil, err
		}
	}
	s.client, err = minio.New(u.Host, &minio.Options{
		Creds: credentials.New(s.credentials), Secure: u.Scheme == "https", Region: cmp.Or(o.Region, found.s3Region()),
		Transport: regionRouter{stallGuard{o.Transport, cmp.Or(o.Stall, defaultStall)}, s}, MaxRetries: maxTries, BucketLookup: lookup,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %q: %w", s.endpoint, err)
	}
	return newCancellable(s), nil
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

func (s *s3Store) download(ctx context.Context, name, byteRange string) (r response, _ error) {
	var opts minio.GetObjectOptions
	if byteRange != "" {
		opts.Set("Range", byteRange)
	}
	err := s.do(ctx, func() error {
		body, info, header, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, s.key(name), opts)
		r = response{body, info.Size, header.Get("Content-Range")}
		return err
	})
	return r, err
}

func (s *s3Store) do(ctx context.Context, request func() error) error {
	return repeatThrottled(ctx, s.throttleTimeout, request)
}

// List implements Store. A listing that is cut off goes on behind its last name.
func (s *s3Store) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	opts := minio.ListObjectsOptions{Prefix: s.key(prefix), Recursive: true}
	for tries, throttle := 1, newThrottle(s.throttleTimeout); ; tries++ {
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
		if minio.ToErrorResponse(failed).StatusCode != 0 || errors.As(failed, &retried) || !pause(ctx, tries) {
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
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized || answer.Code == "ExpiredToken":
		err = fmt.Errorf("%w; %s", s.credentials.redact(err), s.credentials.refused())
	case answer.StatusCode != 0:
		err = s.credentials.redact(err)
	}
	return fmt.Errorf("%s %s in %s at %s: %w", what, name, s, s.endpoint, err)
}
