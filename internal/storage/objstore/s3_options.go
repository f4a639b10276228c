package objstore

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// S3Options say how to reach an S3-compatible store. The defaults of Endpoint and Region come from the
// environment and the shared configuration files, as for the AWS CLI.
type S3Options struct {
	// Endpoint is http://HOST:PORT or https://HOST; default Amazon's.
	Endpoint string
	// Region is needed by some stores.
	Region string
	// Addressing is "path" for HOST/BUCKET, or "virtual" for BUCKET.HOST. The default, "auto", depends on the endpoint.
	Addressing string
	// SSE is the server-side encryption that writes request: "AES256" or "aws:kms"; default none.
	SSE string
	// SSEKey names the KMS key, and implies "aws:kms".
	SSEKey string
	// Stall is how long a request may move no byte before it is tried again; default 30 s.
	Stall time.Duration
	// ThrottleTimeout is how long a throttled request is repeated, beyond the few seconds of any failure.
	ThrottleTimeout time.Duration
	// ProcessTimeout ends a credential_process; by default it may wait for a person to log in.
	ProcessTimeout time.Duration
	// Transport is for tests; may be nil.
	Transport http.RoundTripper
}

func (o S3Options) bucketLookup(endpoint *url.URL) (minio.BucketLookupType, error) {
	switch o.Addressing {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil {
			return 0, fmt.Errorf("--s3-addressing virtual does not work with the IP address %s: give --s3-endpoint a host name, or use path", endpoint.Hostname())
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, fmt.Errorf("--s3-addressing is %q: use auto, path or virtual", o.Addressing)
}

// encryption returns nil if writes request none.
func (o S3Options) encryption() (encrypt.ServerSide, error) {
	switch {
	case o.SSE == "" && o.SSEKey == "":
		return nil, nil
	case o.SSE == "" || o.SSE == "aws:kms":
		return encrypt.NewSSEKMS(o.SSEKey, nil)
	case o.SSE != "AES256":
		return nil, fmt.Errorf("--s3-sse is %q: use AES256 or aws:kms", o.SSE)
	case o.SSEKey != "":
		return nil, fmt.Errorf("--s3-sse %s takes no key: remove --s3-sse-key, or use aws:kms", o.SSE)
	}
	return encrypt.NewSSE(), nil
}
