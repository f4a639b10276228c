package identity

import (
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestOnlyACompleteIdentityLoads(t *testing.T) {
	for id, complete := range map[Identity]bool{{"c", 1, "i"}: true, {"", 1, "i"}: false, {"c", 0, "i"}: false, {"c", 1, ""}: false} {
		disk := vfs.NewMem()
		if _, ok, err := Load(disk, "/"); ok || err != nil {
			t.Fatalf("an empty directory: %t, %v", ok, err)
		}
		if err := Save(disk, "/", id); err != nil {
			t.Fatal(err)
		}
		if got, ok, err := Load(disk.Image(nil), "/"); got != id || ok != complete || (err == nil) != complete {
			t.Errorf("%v: got %v, %t, %v", id, got, ok, err)
		}
	}
}
