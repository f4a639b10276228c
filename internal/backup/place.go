package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// Place is where backups are kept: the methods of an objstore.Store that Encrypted also has.
type Place interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error
	Delete(ctx context.Context, name string) error
	String() string
}

// PlaceOptions say how to reach S3 or Azure.
type PlaceOptions = objstore.Options

// Open opens a directory, s3://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX.
func Open(where string, o PlaceOptions) (Place, error) { return objstore.Open(where, o) }

// Endpoint returns the address of the store that holds a place, or "" for a directory.
func Endpoint(p Place) string { return objstore.Endpoint(storeOf(p)) }

// storeOf returns the store that holds a place, encrypted or not, or nil.
func storeOf(place Place) objstore.Store {
	if e, ok := place.(*encrypted); ok {
		place = e.inner
	}
	store, _ := place.(objstore.Store)
	return store
}

func sum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}

// getNamed reads an object, and compares it with the checksum in its name.
func getNamed(ctx context.Context, p Place, name, want string, limit int64) ([]byte, error) {
	data, err := p.Get(ctx, name, limit)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, &DamageError{Object: name, Reason: "it is missing"}
	case errors.Is(err, objstore.ErrTooLong):
		return nil, &DamageError{Object: name, Reason: err.Error()}
	case errors.As(err, new(*DamageError)):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if have := sum(data); have != want {
		return nil, &DamageError{Object: name, To: int64(len(data)), Reason: "its SHA-256 is " + have + ", not the one in its name"}
	}
	return data, nil
}
