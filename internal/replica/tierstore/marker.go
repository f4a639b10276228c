package tierstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"
	"uuid"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const (
	maxMarkerBytes = 256
	markerTimeout  = 15 * time.Second
)

func (s *Service) markerName() string { return s.opts.ClusterID + "/store" }

// spareName returns the name of the marker's copy for an id that has superseded another.
func (s *Service) spareName(id string) string { return s.markerName() + "-" + id }

// A mismatch says that the store responds, but lacks the expected marker. It is no fs.ErrNotExist,
// which callers would take for a lost segment.
type mismatch struct {
	store, name string
	want, found string // found is empty if the marker is missing or corrupt
	missing     bool
}

func (m *mismatch) Error() string {
	const remedy = "give --tiered-storage the cluster's store, and check that it is mounted; a copy of the store must include the marker"
	switch {
	case m.missing:
		return fmt.Sprintf("the marker %s is missing from %s: %s", m.name, m.store, remedy)
	case m.found == "":
		return fmt.Sprintf("the marker %s in %s is corrupt: restore it with the id in the etcd key tiered-storage, or delete it if no topic is tiered", m.name, m.store)
	}
	return fmt.Sprintf("%s is another store, whose marker %s has the id %s instead of %s: %s", m.store, m.name, m.found, m.want, remedy)
}

func isMismatch(err error) bool { return errors.As(err, new(*mismatch)) }

// check fails with a *mismatch if the store does not have the id. No store has the empty id.
func (s *Service) check(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	err := s.compare(ctx, s.markerName(), id)
	if m, ok := errors.AsType[*mismatch](err); ok && m.found != "" && isID(id) {
		if err := s.compare(ctx, s.spareName(id), id); !isMismatch(err) {
			return err
		}
	}
	return err
}

func (s *Service) compare(ctx context.Context, name, id string) error {
	data, err := s.opts.Objects.Get(ctx, name, maxMarkerBytes)
	m := &mismatch{store: s.opts.Objects.String(), name: name, want: id, missing: errors.Is(err, fs.ErrNotExist)}
	if err != nil && !m.missing && !errors.Is(err, objstore.ErrTooLong) {
		return fmt.Errorf("read the marker %s in %s: %w; check that the store is up and that this node may read it", name, m.store, err)
	}
	if text := strings.TrimSpace(string(data)); err == nil && isID(text) {
		if m.found = text; text == id {
			return nil
		}
	}
	return m
}

func isID(text string) bool {
	id, err := uuid.Parse(text)
	return err == nil && id.String() == text
}

// put writes a marker, and has the result registered.
func (s *Service) put(ctx context.Context, name, id string) error {
	err := s.opts.Objects.Put(ctx, name, []byte(id+"\n"))
	if err != nil {
		err = fmt.Errorf("write the marker %s in %s: %w; check that the store exists and that this node may write to it", name, s.opts.Objects, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeErr = err
	s.watching.signal()
	return err
}
