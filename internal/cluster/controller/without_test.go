package controller

import (
	"fmt"
	"strings"
	"testing"
)

func TestWithoutADisk(t *testing.T) {
	for script, want := range map[string]string{
		"solo t 321; solo t 45 headless":       "[2 3] <nil>",
		"solo t 234 was=251 moving":            "[2 3 4 5] <nil>",
		"solo t 1; delete t":                   "[] <nil>",
		"shard t 1; erase s1; delete t":        "[] <nil>",
		"shard t 2; erase s1":                  "[] <nil>",
		"solo t 123":                           "no leader",
		"solo t 213 stale":                     "not acted",
		"solo t 21":                            "1 of the 2",
		"solo t 234 was=21 moving":             "1 of the 2",
		"solo t 213; broken assignments/t/0":   "invalid",
		"solo t 213; node 3 inc=new; solo u 2": "1 of the 3",
	} {
		s := newScene(t, "nodes aaaaa;"+script)
		if got := fmt.Sprint(Without(&s.View, 1)); !strings.Contains(got, want) || len(s.Nodes) != 5 {
			t.Errorf("%s: got %s, want %s; the view has %d nodes", script, got, want, len(s.Nodes))
		}
		s.Frozen = "rolled back"
		if _, err := Without(&s.View, 1); err == nil {
			t.Errorf("%s: a frozen view counts as evidence", script)
		}
	}
}
