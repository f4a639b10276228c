package compat

import "testing"

func TestIncompatibleChanges(t *testing.T) {
	const (
		disk  = `internal/disk: package disk; type FS struct{ Root string; open []int }; func (*FS) Sync() {}`
		other = `pkg/other: package other; type Box[T any] struct{ V T }; func (b Box[T]) Get() T { return b.V }`
		head  = `pkg/node: package node; import "example.com/m/internal/disk"; `
		node  = head + `type State struct{ N int }; func Open(*disk.FS) State { return State{} }`
	)
	released := fixture(t, disk, other, node)
	check := func(name, want string, packages ...string) {
		t.Helper()
		changes, _ := IncompatibleChanges(released, fixture(t, packages...))
		wantReport(t, name, changes, want)
	}
	check("unchanged", "", disk, other, node)
	check("addition", "", disk, other, node+`; func Close() {}`)
	check("types moved and renamed behind aliases", "", other,
		`internal/storage: package storage; type Files struct{ Root string; m map[int]int }; func (*Files) Sync() {}; type Status struct{ N int }`,
		`pkg/node: package node; import "example.com/m/internal/storage"
		type FS = storage.Files; type State = storage.Status; func Open(*FS) State { return State{} }`)
	check("function removed", "Open: removed", disk, other, `pkg/node: package node; type State struct{ N int }`)
	check("package removed", "pkg/other: removed", disk, node)
	check("method of an exposed internal type removed", "Sync: removed", `internal/disk: package disk; type FS struct{ Root string }`, other, node)
	check("method of a generic type removed", "Get: removed", disk, `pkg/other: package other; type Box[T any] struct{ V T }`, node)
	check("field removed behind an alias", "N: removed", disk+`; type State struct{}`, other,
		head+`type State = disk.State; func Open(*disk.FS) State { return State{} }`)
}
