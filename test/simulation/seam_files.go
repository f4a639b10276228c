//go:build simulation

package simulation

import (
	"context"
	"errors"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const fileSeam = "file"

// oneSegment is the first segment that meets the fault. The fault leaves with that file, as one of its
// owner or its blocks does.
const oneSegment = "one-segment"

// fileKinds are the results of fileKind.
var fileKinds = []string{"segment", "index", "replica", "manifest", "log", "view", "state"}

func fileKind(name string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(name, dataDir+"/"), "/")
	switch {
	case top == "partitions" && path.Ext(name) == ".log":
		return "segment"
	case top == "partitions" && strings.Contains(path.Base(name), ".index"):
		return "index"
	case top == "partitions":
		return "replica" // its directories and small files
	case top == "manifests":
		return "manifest"
	case top == "wal", strings.HasPrefix(name, walVolume):
		return "log"
	case strings.HasPrefix(top, "view"):
		return "view"
	}
	return "state" // the data directory and its other files
}

func fileFaults() []fault {
	outcomes := []effect{hang}
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.ENOENT, syscall.ENOSPC, syscall.EMFILE, syscall.ESTALE} {
		outcomes = append(outcomes, effect{unix.ErrnoName(errno), errno})
	}
	names := slices.Compact(slices.Sorted(maps.Values(fileOperations())))
	faults := combine(fileSeam, append([]string{oneSegment}, fileKinds...), names, outcomes...)
	return alsoFromStart(slices.DeleteFunc(faults, func(f fault) bool {
		removes := f.name == string(vfs.OpRemove) || f.name == string(vfs.OpRemoveAll)
		return f.name == "" || removes && f.outcome.err == syscall.ENOENT // which says that the file is gone
	}))
}

// fileOperations calls each method of vfs that can fail, and returns by its name what the hook has seen.
func fileOperations() map[string]string {
	var seen vfs.Op
	failing := false
	fsys := vfs.NewFailAll(vfs.NewMem(), func(op vfs.Op, _ string) error {
		if seen = op; failing {
			return errors.ErrUnsupported
		}
		return nil
	})
	file, _ := fsys.Create("file") // memory does not fail
	volume, _ := fsys.Volume(".")
	failing = true
	operations := map[string]string{}
	for _, v := range []reflect.Value{reflect.ValueOf(new(vfs.FS(fsys))).Elem(), reflect.ValueOf(&file).Elem(), reflect.ValueOf(&volume).Elem()} {
		for _, method := range fallibleMethods(v.Type()) {
			seen = ""
			callWithZeros(v.MethodByName(method))
			operations[v.Type().Name()+"."+method] = string(seen)
		}
	}
	return operations
}

// fallibleMethods returns the methods of an interface that return an error.
func fallibleMethods(t reflect.Type) (names []string) {
	for m := range t.Methods() {
		if n := m.Type.NumOut(); n > 0 && m.Type.Out(n-1) == reflect.TypeFor[error]() {
			names = append(names, m.Name)
		}
	}
	return names
}

func callWithZeros(method reflect.Value) {
	var args []reflect.Value
	for in := range method.Type().Ins() {
		args = append(args, reflect.Zero(in))
	}
	method.Call(args)
}

// matched returns the operation as the seam reports it.
func (f fault) matched() operation {
	if f.subject == oneSegment {
		f.subject = "segment"
	}
	return f.operation
}

func (m *member) passFile(op vfs.Op, name string) error {
	hit := m.hit(operation{fileSeam, fileKind(name), string(op)})
	if f := m.fault.Load(); f != nil && f.subject == oneSegment && !f.hasFile(op, name, hit != nil) {
		return nil
	}
	return hit.strike(context.Background())
}

// hasFile reports whether a name stands for the file of a oneSegment fault.
func (f *activeFault) hasFile(op vfs.Op, name string, hit bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if hit && f.file == "" {
		f.file = name
	}
	if !hit && name == f.file && (op == vfs.OpRename || op == vfs.OpRemove) {
		f.gone = true
	}
	return name == f.file && !f.gone
}
