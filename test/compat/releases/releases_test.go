package releases

import "testing"

func TestSelection(t *testing.T) {
	for _, selection := range []string{"", "all", "last"} {
		t.Setenv("RAFTSMAN_RELEASES", selection)
		all, err := List("../../..")
		if err != nil || len(all) < 3 {
			t.Fatalf("%q: got %v, %v", selection, all, err)
		}
		for i, r := range all {
			if want := selection != "last" || i == len(all)-1; (r.Binary != "") != want {
				t.Errorf("%q: got %+v, want a binary: %t", selection, r, want)
			}
		}
	}
	t.Setenv("RAFTSMAN_RELEASES", "latest")
	if _, err := List("../../.."); err == nil {
		t.Error("an unknown selection passed")
	}
}
