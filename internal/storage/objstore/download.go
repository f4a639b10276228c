package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// A service is a store that is read over HTTP.
type service interface {
	// download asks for an object, or for the part of it that a Range header names. It repeats a request that fails.
	download(ctx context.Context, name, byteRange string) (response, error)
	// explain says which object and store an error is about.
	explain(what, name string, err error) error
}

// A response is the beginning of a download.
type response struct {
	body         io.ReadCloser
	length       int64 // -1 is unknown
	contentRange string
}

// downloads implements the reads of a Store. A download that is cut off resumes.
type downloads struct{ from service }

// Get implements Store.
func (d downloads) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var data []byte
	for tries, most := 1, 0; ; tries++ {
		rest := ""
		if len(data) > 0 {
			rest = fmt.Sprintf("bytes=%d-", len(data))
		}
		r, err := d.from.download(ctx, name, rest)
		if err != nil {
			return nil, d.from.explain("read", name, err)
		}
		if r.contentRange == "" { // the whole object
			data = nil
		}
		more, err := readAll(r.body, limit-int64(len(data)))
		_ = r.body.Close() // it was only read
		if data == nil {
			data = more
		} else {
			data = append(data, more...)
		}
		if len(data) > most {
			tries, most = 0, len(data)
		}
		if err == nil || errors.Is(err, ErrTooLong) || !pause(ctx, tries) {
			return data, d.from.explain("read", name, err)
		}
	}
}

// pause waits before another try, and reports whether there should be one.
func pause(ctx context.Context, tries int) bool {
	return tries < maxTries && pace.Sleep(ctx, time.Duration(tries)*retryAfter) == nil
}

func readAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = tooLong(limit)
	}
	return data, err
}

// ReadRange implements Store.
func (d downloads) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	for tries := 1; len(buf) > 0; tries++ {
		body, err := d.openRange(ctx, name, pos, pos+int64(len(buf)))
		if err != nil {
			return d.from.explain("read", name, err)
		}
		n, err := io.ReadFull(body, buf)
		_ = body.Close() // it was only read
		if buf, pos = buf[n:], pos+int64(n); n > 0 {
			tries = 0
		}
		if err != nil && !pause(ctx, tries) {
			return d.from.explain("read", name, err)
		}
	}
	return nil
}

// openRange returns a body that begins at pos, of an object that reaches end.
func (d downloads) openRange(ctx context.Context, name string, pos, end int64) (io.ReadCloser, error) {
	r, err := d.from.download(ctx, name, fmt.Sprintf("bytes=%d-%d", pos, end-1))
	if status, _ := refusalOf(err); status == http.StatusRequestedRangeNotSatisfiable {
		return nil, tooShort(end)
	} else if err != nil {
		return nil, err
	}
	first, size := int64(0), r.length
	if r.contentRange != "" {
		first, size = -1, -1
		_, _ = fmt.Sscanf(r.contentRange, "bytes %d-%d/%d", &first, new(int64), &size) // the size may be "*"
	}
	switch {
	case first != pos && size != 0:
		err = fmt.Errorf("the store ignored a request for the bytes from %d on: use a store, and proxies, that support the Range header", pos)
	case size >= 0 && size < end:
		err = tooShort(end)
	default:
		return r.body, nil
	}
	_ = r.body.Close() // it was not read
	return nil, err
}
