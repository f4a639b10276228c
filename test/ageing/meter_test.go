//go:build ageing

package ageing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// profileRate is the mean distance in bytes between the allocations that the heap profile samples.
const profileRate = 8 << 10

// usage holds each quantity by its origins, such as functions or files, so that a failure can name what grew.
type usage map[quantity]map[string]int64

func (u usage) add(q quantity, origin string, n int64) {
	if u[q] == nil {
		u[q] = make(map[string]int64)
	}
	u[q][origin] += n
}

func (u usage) total(q quantity) (sum int64) {
	for _, n := range u[q] {
		sum += n
	}
	return sum
}

// meter measures the process that it runs in.
type meter struct {
	dir      string
	registry *prometheus.Registry

	startTime time.Duration
	startRead int64
	startErr  error
}

func (m *meter) noteStart(took time.Duration) {
	m.startTime = took
	m.startRead, m.startErr = procValue("io", "rchar:")
}

func (m *meter) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	u := make(usage)
	measureHeap(u)
	measureGoroutines(u)
	u.add(startTime, "", m.startTime.Milliseconds())
	u.add(startRead, "", m.startRead)
	if err := errors.Join(m.startErr, measureLeaked(u), measureMapped(u), measureOpenFiles(u), m.measureSeries(u), m.measureDisk(u)); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(u) // the test notices a broken response
}

func measureHeap(u usage) {
	runtime.GC()
	runtime.GC() // empties each sync.Pool
	for _, r := range readProfile(func(p []runtime.MemProfileRecord) (int, bool) { return runtime.MemProfile(p, false) }) {
		q := heap
		origin, inEtcd := originOf(r.Stack())
		if inEtcd {
			q = etcdHeap
		}
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		sampled := 1 - math.Exp(-size/profileRate) // the probability for one object
		u.add(q, origin, int64(float64(r.InUseBytes())/sampled))
	}
}

func measureGoroutines(u usage) {
	for _, r := range readProfile(runtime.GoroutineProfile) {
		origin, _ := originOf(r.Stack())
		u.add(goroutines, origin, 1)
	}
}

// measureLeaked counts the goroutines that wait for something that no other goroutine can reach.
func measureLeaked(u usage) error {
	var stacks strings.Builder
	profile := pprof.Lookup("goroutineleak")
	if err := profile.WriteTo(&stacks, 1); err != nil {
		return err
	}
	u.add(leaked, stacks.String(), int64(profile.Count()))
	return nil
}

func readProfile[R any](read func([]R) (int, bool)) (records []R) {
	for {
		n, complete := read(records)
		if complete {
			return records[:n]
		}
		records = make([]R, n+100)
	}
}

// originOf returns a stack's innermost function of this module, or else its outermost function, and
// whether the stack passes through etcd's server.
func originOf(stack []uintptr) (origin string, inEtcd bool) {
	frames, own := runtime.CallersFrames(stack), false
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		inEtcd = inEtcd || strings.HasPrefix(f.Function, "go.etcd.io/etcd/server/") || strings.HasPrefix(f.Function, "go.etcd.io/raft/")
		if !own && f.Function != "runtime.goexit" {
			origin, own = strings.CutPrefix(f.Function, "github.com/raftsman/raftsman/")
		}
	}
	return origin, inEtcd
}

// measureMapped counts the writable memory that the Go runtime has not mapped itself.
func measureMapped(u usage) error {
	var stats runtime.MemStats
	kib, err := procValue("status", "VmData:")
	runtime.ReadMemStats(&stats)
	u.add(mapped, "", kib<<10-int64(stats.Sys))
	return err
}

// procValue returns the number after a label in a file of /proc/self.
func procValue(file, label string) (n int64, err error) {
	text, err := os.ReadFile("/proc/self/" + file)
	if err == nil {
		_, rest, _ := strings.Cut(string(text), label)
		_, err = fmt.Sscan(rest, &n)
	}
	return n, err
}

func measureOpenFiles(u usage) error {
	entries, err := os.ReadDir("/proc/self/fd")
	for _, e := range entries {
		if target, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil { // else it was closed meanwhile
			name, _, _ := strings.Cut(target, ":") // without a socket's number
			if filepath.Ext(name) != ".wal" {      // walBytes bounds those, unless they are deleted and so have a suffix
				u.add(openFiles, name, 1)
			}
		}
	}
	return err
}

func (m *meter) measureSeries(u usage) error {
	families, err := m.registry.Gather()
	for _, f := range families {
		u.add(series, f.GetName(), int64(len(f.Metric)))
		for _, metric := range f.Metric {
			for _, label := range metric.Label {
				if strings.Contains(label.GetValue(), churnPrefix) {
					u.add(staleSeries, f.GetName(), 1)
				}
			}
		}
	}
	return err
}

// measureDisk fails if a file is removed meanwhile.
func (m *meter) measureDisk(u usage) error {
	logs := map[string]quantity{"wal": walBytes, "manifests": manifestBytes, "etcd": etcdDisk}
	return filepath.Walk(m.dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, m.dir+"/")
		top, _, _ := strings.Cut(name, "/")
		if top == "view-changes" {
			u.add(viewChanges, name, 1)
			return nil
		}
		q, isLog := logs[top]
		if !isLog {
			q = fileBytes
			u.add(files, name, 1)
		}
		if !info.IsDir() {
			u.add(q, name, info.Size())
		}
		return nil
	})
}
