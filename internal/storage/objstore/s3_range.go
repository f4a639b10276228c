package objstore

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/raftsman/raftsman/internal/pace"
)

// ReadRange implements Store. A download that is cut off resumes.
func (s *s3Store) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	for tries := 1; len(buf) > 0; tries++ {
		body, err := s.openRange(ctx, name, pos, pos+int64(len(buf)))
		if err != nil { // the client has retried
			return s.explain("read", name, err)
		}
		n, err := io.ReadFull(body, buf)
		_ = body.Close() // it was only read
		if buf, pos = buf[n:], pos+int64(n); n > 0 {
			tries = 0
		}
		if err != nil && (tries == s3Tries || pace.Sleep(ctx, time.Duration(tries)*retryAfter) != nil) {
			return s.explain("read", name, err)
		}
	}
	return nil
}

// openRange returns a body that begins at pos, of an object that reaches end.
func (s *s3Store) openRange(ctx context.Context, name string, pos, end int64) (io.ReadCloser, error) {
	var opts minio.GetObjectOptions
	opts.Set("Range", fmt.Sprintf("bytes=%d-%d", pos, end-1))
	body, info, header, err := s.open(ctx, name, opts)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return nil, tooShort(end)
	} else if err != nil {
		return nil, err
	}
	first, size := int64(0), info.Size // -1 is unknown
	if sent := header.Get("Content-Range"); sent != "" {
		first, size = -1, -1
		_, _ = fmt.Sscanf(sent, "bytes %d-%d/%d", &first, new(int64), &size) // the size may be "*"
	}
	switch {
	case first != pos && size != 0:
		err = fmt.Errorf("the store ignored a request for the bytes from %d on: use a store, and proxies, that support the Range header", pos)
	case size >= 0 && size < end:
		err = tooShort(end)
	default:
		return body, nil
	}
	_ = body.Close() // it was not read
	return nil, err
}
