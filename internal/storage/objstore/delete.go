package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

const (
	maxBulk                    = 1000 // S3's limit
	bulksAtOnce, deletesAtOnce = 3, 8
	// maxFailedRequests ends a DeleteAll during an outage, but not at a few locked objects.
	maxFailedRequests = 32
)

// A BulkDeleter is a Store that may be able to delete up to 1,000 objects with one request.
type BulkDeleter interface {
	// DeleteBulk returns the result for each name that the store's response mentions. It fails with
	// errors.ErrUnsupported if the objects must be deleted one by one.
	DeleteBulk(ctx context.Context, names []string) (map[string]error, error)
}

// DeleteBulk calls the method of a BulkDeleter, and fails with errors.ErrUnsupported for another store.
func DeleteBulk(ctx context.Context, s Store, names []string) (map[string]error, error) {
	if bulk, ok := s.(BulkDeleter); ok {
		return bulk.DeleteBulk(ctx, names)
	}
	return nil, errors.ErrUnsupported
}

// DeleteAll deletes objects, in bulk where the store can. One that cannot be deleted does not keep the
// others. It calls allowed before each request, and stops with its error.
func DeleteAll(ctx context.Context, s Store, names []string, allowed func() error) error {
	d := &deletion{allowed: allowed, results: make(map[string]error, len(names))}
	d.each(ctx, names, maxBulk, bulksAtOnce, func(some []string) (map[string]error, error) { return DeleteBulk(ctx, s, some) })
	unanswered := slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, ok := d.results[name]; return ok })
	d.each(ctx, unanswered, 1, deletesAtOnce, func(one []string) (map[string]error, error) {
		return map[string]error{one[0]: nil}, s.Delete(ctx, one[0])
	})
	left, cause := 0, d.stopped
	for _, name := range names {
		if err, tried := d.results[name]; err != nil || !tried {
			if left++; cause == nil {
				cause = err
			}
		}
	}
	if left > 0 {
		return fmt.Errorf("%d of %d objects were not deleted: %w", left, len(names), cause)
	}
	return nil
}

// A deletion is the progress of a DeleteAll.
type deletion struct {
	allowed func() error

	mu      sync.Mutex
	results map[string]error
	failed  int   // requests
	stopped error // why no more requests are made
}

// each makes a request for each chunk of names, and records the results.
func (d *deletion) each(ctx context.Context, names []string, size, atOnce int, request func([]string) (map[string]error, error)) {
	var requests errgroup.Group
	requests.SetLimit(atOnce)
	for some := range slices.Chunk(names, size) {
		requests.Go(func() error {
			if d.proceeds(ctx) {
				results, err := request(some)
				if size == 1 || !errors.Is(err, errors.ErrUnsupported) {
					d.record(some, results, err)
				}
			}
			return nil
		})
	}
	_ = requests.Wait() // the errors are in d
}

func (d *deletion) proceeds(ctx context.Context) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped == nil {
		d.stopped = cmp.Or(ctx.Err(), d.allowed())
	}
	return d.stopped == nil
}

func (d *deletion) record(names []string, results map[string]error, failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		if err, ok := results[name]; ok || failure != nil {
			d.results[name] = cmp.Or(failure, err)
		}
	}
	if failure != nil {
		if d.failed++; d.failed >= maxFailedRequests {
			d.stopped = cmp.Or(d.stopped, failure)
		}
	}
}
