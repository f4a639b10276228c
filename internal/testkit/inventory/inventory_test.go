package inventory_test

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/inventory"
)

func TestDiff(t *testing.T) {
	setting := func(name string) inventory.Fact {
		return inventory.Fact{Kind: "topic-config", Subject: "orders", Detail: name}
	}
	source := inventory.Inventory{setting("same"): {Text: "1"}, setting("lost.ms"): {Text: "1"}, setting("unused"): {Text: "1", Default: true}}
	target := inventory.Inventory{setting("same"): {Text: "1", Default: true}}
	diff := inventory.Diff(source, target)
	if got, want := fmt.Sprint(diff), `[topic-config "orders" lost.ms: "1" at the source, missing in the copy]`; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	for text, want := range map[string]bool{
		"left out lost.ms=1 of topic orders.": true,
		"lost.ms\norders":                     false,
		"lost.ms of orders-eu":                false,
		"log.lost.ms of orders":               false,
	} {
		if diff[0].NamedIn(text) != want {
			t.Errorf("NamedIn(%q) is not %t", text, want)
		}
	}
}
