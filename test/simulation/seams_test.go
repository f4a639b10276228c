//go:build simulation

package simulation

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	metadata "github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// The seams of etcd, peers and clients see whole protocols. The two others wrap each method of an interface.
func TestFaultsReachEveryOperation(t *testing.T) {
	faults := generateFaults()
	generated := func(op operation) bool {
		return slices.ContainsFunc(faults, func(f fault) bool { return f.operation == op })
	}
	for method, op := range fileOperations() {
		for _, kind := range fileKinds {
			if !generated(operation{fileSeam, kind, op}) {
				t.Errorf("no fault reaches vfs.%s of a %s: give it an Op in vfs.Fail", method, kind)
			}
		}
	}
	var seen operation
	store := storeSeam{pass: func(_ context.Context, op operation) error { seen = op; return errors.ErrUnsupported }}
	for _, method := range fallibleMethods(reflect.TypeFor[objstore.Store]()) {
		if callWithZeros(reflect.ValueOf(store).MethodByName(method)); seen.name != method || !generated(seen) {
			t.Errorf("no fault reaches objstore.Store.%s", method)
		}
	}
}

// A seam that the simulation bypasses, or a kind of file that has moved, would leave its faults without an effect.
func TestNodesMeetFaultsAtEverySeam(t *testing.T) {
	reached := reachedFaults(t)
	prefixes := []string{"object:Upload:", "etcd-call:Txn:", "etcd-call:Watch:", "peer-message:to:1:", "peer-message:from:1:", "client-request:response:Fetch:"}
	for _, kind := range fileKinds {
		prefixes = append(prefixes, "file:"+kind+":write:")
	}
	for _, flag := range metadata.RetentionFlags {
		prefixes = append(prefixes, "flag:"+flag+":")
	}
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(reached, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			t.Errorf("no node meets a fault %s…", prefix)
		}
	}
}
