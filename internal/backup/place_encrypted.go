package backup

import (
	"context"
	"crypto/aes"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	encryptedSuffix = ".v1.age"
	// markerPrefix begins the name of an encrypted location's only plain object. Releases without
	// encryption take it for the newest backup and refuse its format, so they add no plain backup.
	markerPrefix = "backups/99991231T235959.999Z/manifest-"
	maxMarker    = 64 << 10
)

var errNoKey = errors.New("the location is encrypted: give its key with --key-file")

// marker returns the object that marks a location as encrypted with this key.
func (k *Key) marker() (name string, data []byte) {
	data = fmt.Appendf(nil, `{"format":%d,"encrypted_for":%q}`+"\n", FormatEncrypted, k.public)
	return markerPrefix + sum(data) + documentSuffix, data
}

// encrypted is a Place whose callers see plain names, lengths and content.
type encrypted struct {
	inner Place
	key   *Key

	mu     sync.Mutex
	marked bool // inner has the marker
}

// Encrypted wraps a place that is empty, or encrypted with one of the keys. An empty one gets the
// first key. It writes nothing before the first Put.
func Encrypted(ctx context.Context, place Place, keys []*Key) (Place, error) {
	var markers, documents []string
	var plain string
	err := place.List(ctx, "backups/", func(name string, _ int64) error {
		base, isEncrypted := strings.CutSuffix(path.Base(name), encryptedSuffix)
		switch kind, _, _ := parseDocument(base); {
		case kind != "plan" && kind != "manifest":
		case isEncrypted:
			documents = append(documents, name)
		case strings.HasPrefix(name, markerPrefix):
			markers = append(markers, name)
		default:
			plain = path.Dir(name)
		}
		return nil
	})
	switch empty := len(markers)+len(documents) == 0; {
	case err != nil:
		return nil, fmt.Errorf("look for backups in %s: %w", place, err)
	case plain != "" && empty:
		return nil, fmt.Errorf("%s has backups that are not encrypted: use another location for encrypted ones, or omit --key-file", place)
	case plain != "":
		return nil, fmt.Errorf("%s mixes encrypted and plain backups: move the plain ones, such as %s, out of it", place, plain)
	case empty:
		return &encrypted{inner: place, key: keys[0]}, nil
	case len(markers) == 0:
		return openUnmarked(ctx, place, keys, documents)
	}
	for _, key := range keys {
		if name, data := key.marker(); slices.Contains(markers, name) {
			if _, err := getNamed(ctx, place, name, sum(data), maxMarker); err != nil {
				return nil, fmt.Errorf("%w; it only marks the location as encrypted, so you can delete it", err)
			}
			return &encrypted{inner: place, key: key, marked: true}, nil
		}
	}
	return nil, fmt.Errorf("wrong key: %s is encrypted with another one, whose public key is in %s", place, markers[0])
}

// openUnmarked finds the key of a location that has lost its marker.
func openUnmarked(ctx context.Context, place Place, keys []*Key, documents []string) (Place, error) {
	for _, name := range documents {
		file, err := place.Get(ctx, name, keys[0].encryptedSize(maxDocument))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		for _, key := range keys {
			if _, err := key.decrypt(name, file); err == nil {
				return &encrypted{inner: place, key: key}, nil
			}
		}
	}
	return nil, fmt.Errorf("wrong key: it decrypts no backup in %s", place)
}

func (e *encrypted) String() string { return e.inner.String() }

var checksumInName = regexp.MustCompile(`[0-9a-f]{64}`)

// mapChecksum encrypts or decrypts the checksum in a name, which would otherwise confirm a guess
// of the content. The halves of a SHA-256 have no pattern, so each is one block by itself.
func mapChecksum(name string, crypt func(dst, src []byte)) string {
	return checksumInName.ReplaceAllStringFunc(name, func(digits string) string {
		raw, _ := hex.DecodeString(digits) // it is hex
		for block := range slices.Chunk(raw, aes.BlockSize) {
			crypt(block, block)
		}
		return hex.EncodeToString(raw)
	})
}

func (e *encrypted) storedName(name string) string {
	return mapChecksum(name, e.key.names.Encrypt) + encryptedSuffix
}

func (e *encrypted) mark(ctx context.Context) (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.marked {
		name, data := e.key.marker()
		err = e.inner.Put(ctx, name, data)
		e.marked = err == nil
	}
	return err
}

// Put implements Place.
func (e *encrypted) Put(ctx context.Context, name string, data []byte) error {
	if err := e.mark(ctx); err != nil {
		return err
	}
	name = e.storedName(name)
	file, err := e.key.encrypt(name, data)
	if err != nil {
		return fmt.Errorf("encrypt %s: %w", name, err)
	}
	return e.inner.Put(ctx, name, file)
}

// Get implements Place. An object that cannot be decrypted is a *DamageError.
func (e *encrypted) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	name = e.storedName(name)
	file, err := e.inner.Get(ctx, name, e.key.encryptedSize(limit))
	if err != nil {
		return nil, err
	}
	data, err := e.key.decrypt(name, file)
	if err != nil {
		return nil, &DamageError{Object: name, Reason: err.Error()}
	}
	return data, nil
}

// List implements Place. Names that differ only in their checksum come in any order.
func (e *encrypted) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	return e.inner.List(ctx, prefix, func(name string, bytes int64) error {
		if name, ok := strings.CutSuffix(name, encryptedSuffix); ok {
			return each(mapChecksum(name, e.key.names.Decrypt), e.key.plainSize(bytes))
		}
		return nil
	})
}

// Delete implements Place. No name leads to the marker.
func (e *encrypted) Delete(ctx context.Context, name string) error {
	return e.inner.Delete(ctx, e.storedName(name))
}
