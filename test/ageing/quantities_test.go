//go:build ageing

package ageing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

type quantity string

const (
	heap          quantity = "live heap, bytes"
	etcdHeap      quantity = "live heap of etcd, bytes"
	mapped        quantity = "mapped memory, bytes"
	goroutines    quantity = "goroutines"
	leaked        quantity = "leaked goroutines"
	openFiles     quantity = "open files"
	series        quantity = "metric series"
	staleSeries   quantity = "series of deleted names"
	files         quantity = "data files"
	fileBytes     quantity = "data files, bytes"
	walBytes      quantity = "write-ahead log, bytes"
	manifestBytes quantity = "manifest log, bytes"
	viewChanges   quantity = "change files of the view"
	etcdKeys      quantity = "etcd keys"
	etcdValues    quantity = "etcd values, bytes"
	etcdInUse     quantity = "etcd pages in use, bytes"
	etcdDisk      quantity = "etcd files, bytes"
	objects       quantity = "remote objects"
	storeDirs     quantity = "directories of the store"
	startRead     quantity = "read at the start, bytes"
	startTime     quantity = "start time, ms"
)

// A bound returns the most that a quantity may reach, given its first measurement. No bound depends
// on the number of rounds, so a longer run finds a slower leak.
type bound func(first int64) int64

func growth(noise int64) bound { return func(first int64) int64 { return first + noise } }

// ceiling suits a log, which fills up to a limit before it is trimmed.
func ceiling(limit int64) bound { return func(int64) int64 { return limit } }

var bounds = []struct {
	quantity quantity
	most     bound // nil: only reported
}{
	{heap, growth(3 << 20)}, // caches fill by up to half of that
	{etcdHeap, growth(8 << 20)},
	{mapped, growth(8 << 20)},
	{goroutines, growth(25)},
	{leaked, ceiling(0)},
	{openFiles, growth(12)},
	{series, growth(100)}, // a series appears with the first use of an API or error code
	{staleSeries, ceiling(0)},
	{files, growth(12)},
	{fileBytes, growth(64 << 10)},
	{walBytes, ceiling(walLimit)},
	{manifestBytes, ceiling(5 << 20)},
	{viewChanges, ceiling(100)}, // one for each 4 KiB of view.json
	{etcdKeys, growth(3)},
	{etcdValues, growth(4 << 10)},
	{etcdInUse, growth(256 << 10)},
	{etcdDisk, ceiling(256 << 20)},
	{objects, ceiling(4)},             // the marker, a sign, and those that are replacing it
	{storeDirs, growth(4)},            // those of the lasting topic
	{startRead, growth(4 * walLimit)}, // includes etcd's log, which needs more beyond several hundred rounds
	{startTime, nil},
}

// checkBounds returns an error for each quantity that exceeds its bound.
func checkBounds(node string, first, last usage) (err error) {
	for _, b := range bounds {
		if was, is := first.total(b.quantity), last.total(b.quantity); b.most != nil && is > b.most(was) {
			err = errors.Join(err, fmt.Errorf("%s: %s went from %d to %d, above %d:%s", node, b.quantity, was, is, b.most(was), grownMost(b.quantity, first, last)))
		}
	}
	return err
}

// grownMost lists the origins that have added most to a quantity.
func grownMost(q quantity, first, last usage) string {
	added := func(origin string) int64 { return last[q][origin] - first[q][origin] }
	origins := slices.SortedFunc(maps.Keys(last[q]), func(a, b string) int { return cmp.Compare(added(b), added(a)) })
	var list strings.Builder
	for _, origin := range origins[:min(len(origins), 10)] {
		if added(origin) > 0 {
			fmt.Fprintf(&list, "\n%+10d %s", added(origin), origin)
		}
	}
	return list.String()
}

func table(first, last usage) string {
	var rows strings.Builder
	for _, b := range bounds {
		fmt.Fprintf(&rows, "\n%-26s %10d %10d", b.quantity, first.total(b.quantity), last.total(b.quantity))
	}
	return rows.String()
}
