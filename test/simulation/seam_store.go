//go:build simulation

package simulation

import (
	"context"
	"crypto/md5"
	"errors"
	"io"
	"io/fs"
	"reflect"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const objectSeam = "object"

func storeFaults() []fault {
	return combine(objectSeam, []string{""}, append(fallibleMethods(reflect.TypeFor[objstore.Store]()), anyOperation), hang,
		effect{"denied", fs.ErrPermission}, effect{"not-found", fs.ErrNotExist}, effect{"server-error", errors.New("500 Internal Server Error")})
}

// storeSeam does not embed the store, so that a new method does not compile until it is added here.
type storeSeam struct {
	inner objstore.Store
	pass  func(context.Context, operation) error
}

func (s storeSeam) do(ctx context.Context, method string, request func() error) error {
	if err := s.pass(ctx, operation{objectSeam, "", method}); err != nil {
		return err
	}
	return request()
}

func (s storeSeam) Put(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, "Put", func() error { return s.inner.Put(ctx, name, data) })
}

func (s storeSeam) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	return s.do(ctx, "Upload", func() error { return s.inner.Upload(ctx, name, data, sum) })
}

func (s storeSeam) Get(ctx context.Context, name string, limit int64) (data []byte, err error) {
	err = s.do(ctx, "Get", func() (err error) {
		data, err = s.inner.Get(ctx, name, limit)
		return err
	})
	return data, err
}

func (s storeSeam) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	return s.do(ctx, "ReadRange", func() error { return s.inner.ReadRange(ctx, name, buf, pos) })
}

func (s storeSeam) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	return s.do(ctx, "List", func() error { return s.inner.List(ctx, prefix, each) })
}

func (s storeSeam) Delete(ctx context.Context, name string) error {
	return s.do(ctx, "Delete", func() error { return s.inner.Delete(ctx, name) })
}

func (s storeSeam) String() string { return s.inner.String() }
